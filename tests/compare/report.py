"""Collects the measured cells, and writes them as Markdown tables."""

from collections import defaultdict
from dataclasses import dataclass, field

from .gateway import Table
from .judge import BUDGETS_MAX, Spending

TITLES = {
    Table.BUDGETS: "Budgets",
    Table.STOPS: "Stopped answers",
    Table.HANGS: "Hangs",
    Table.SPEED: "Speed",
}


@dataclass(frozen=True)
class Cell:
    """A gateway's result in one row. `spending` is set where the text shows a budget's bill."""

    case: str
    measure: str
    text: str
    spending: Spending | None = None


def bill_cell(case: str, spending: Spending) -> Cell:
    text = f"${spending.bill:.3f}"
    if spending.is_unchecked:
        text = f"**over ${BUDGETS_MAX * spending.budget}**"
    elif spending.overspend:
        text = f"**{text}, {100 * spending.overspend / spending.budget:.1f} % over**"
    return Cell(case, f"Bill on a budget of ${spending.budget}", text, spending)


@dataclass
class Report:
    columns: dict[Table, dict[str, list[Cell]]] = field(default_factory=lambda: defaultdict(lambda: defaultdict(list)))

    def add(self, table: Table, gateway: str, cell: Cell) -> None:
        self.columns[table][gateway].append(cell)

    def overspent(self, gateway: str) -> list[str]:
        """Returns the cases in which the bill exceeded a budget of that gateway."""
        cells = [cell for columns in self.columns.values() for cell in columns.get(gateway, [])]
        return [cell.case for cell in cells if cell.spending and cell.spending.overspend]

    def markdown(self) -> str:
        return "\n".join(self._table(table) for table in Table if table in self.columns)

    def _table(self, table: Table) -> str:
        columns = {
            name: {(it.case, it.measure): it.text for it in cells} for name, cells in self.columns[table].items()
        }
        lines, last_case = [["Case", "Measure", *columns], ["---"] * (2 + len(columns))], None
        for case, measure in dict.fromkeys(row for column in columns.values() for row in column):
            texts = [column.get((case, measure), "–") for column in columns.values()]
            lines.append([case if case != last_case else "", measure, *texts])
            last_case = case
        return f"### {TITLES[table]}\n\n" + "".join(f"| {' | '.join(line)} |\n" for line in lines)
