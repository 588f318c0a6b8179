//! Finds a bill's columns by the names in its header. Names are compared by their letters and digits.

use super::options::{AmountUnit, quoted};
use csv::StringRecord;

// Each list has the preferred name first.
const DAY: &str = "chargeperiodstart usagedateutc usagedate date dateutc day dayutc starttimeiso starttime \
    startingat start startdate usagestartdate usagestarttime lineitemusagestartdate createdat timestamp";
const END: &str = "chargeperiodend endtimeiso endtime endingat end enddate usageenddate usageendtime \
    lineitemusageenddate";
const AMOUNT: &str = "billedcost cost amountvalue amount totalcost costtotal totalamount billedamount \
    costinbillingcurrency lineitemunblendedcost billed spend total pretaxcost";
/// Google's reports have this in place of the cost if they list negotiated savings.
const LIST_AMOUNT: &str = "listcost";
const CURRENCY: &str = "billingcurrency currency amountcurrency currencycode billingcurrencycode lineitemcurrencycode \
    currencyname billingcurrencyname currencyunit";
const MODEL: &str = "xmodel model modelname modelid modelversion modelpermaslug lineitem item";
/// The name of a cloud's meter.
const METER: &str = "xskumetername skumeter metername meter lineitemusagetype xusagetype usagetype";
/// With the meter, these describe a cloud's line, which has no column for the model.
const DESCRIPTION: &str = "chargedescription skudescription sku description servicename";
/// The product that a meter belongs to. A marketplace names the model only here, and Azure its family.
const PRODUCT: &str = "productproductname productname product xskumetersubcategory metersubcategory \
    metercategory servicedescription productservicename service";
/// The columns that only a cloud's export of all its services has.
const CLOUD_SERVICE: &str = "lineitemproductcode productproductname productservicename metercategory \
    servicedescription consumedservice";
/// The columns in which every value but usage is something else.
const CHARGE_CATEGORY: &str = "chargecategory lineitemlineitemtype";
/// The columns that may call a line a credit or a tax.
const CHARGE_TYPE: &str = "chargetype costtype recordtype transactiontype type commitmentdiscountstatus";
/// The columns that have a value if a commitment or a credit has paid for part of a line.
const COVERED_BY: &str = "commitmentdiscountid commitmentdiscounttype xcredits";
/// Reductions that stand beside a line's amount and are not part of it.
const SAVINGS: &str = "savingsprogramsusd savingsprogrammesusd othersavingsusd discountsusd \
    promotionsandothersusd discounttotaldiscount credits creditsamount";
const PROJECT: &str = "projectid workspaceid subaccountid subscriptionid lineitemusageaccountid";
const PROJECT_NAME: &str =
    "projectname project workspacename workspace subaccountname subscriptionname lineitemusageaccountname";
const INPUT: &str = "xinputtokens inputtokens prompttokens tokensprompt";
const CACHED_INPUT: &str = "xcachedinputtokens cachedinputtokens inputcachedtokens cachedtokens tokenscached";
const OUTPUT: &str = "xoutputtokens outputtokens completiontokens tokenscompletion";

const COST_EXPLORER: &str = "it is from AWS Cost Explorer, whose sums can include credits that hide traffic: \
    use Data Exports for a Cost and Usage Report or FOCUS, as CSV";

/// The position of each column that a file has.
#[derive(Debug)]
pub(super) struct Columns {
    pub(super) count: usize,
    pub(super) day: usize,
    pub(super) end: Option<usize>,
    /// The last day of the billing period, which can show the order of day and month.
    pub(super) period_end: Option<usize>,
    pub(super) amount: usize,
    /// What the amount leaves out: OpenRouter's spend through the account's own vendor keys, or Google's
    /// negotiated savings, which are part of the price.
    pub(super) added_amount: Option<usize>,
    /// What a line is worth if a commitment or a credit has paid for it, best first.
    pub(super) worth: Vec<usize>,
    pub(super) covered_by: Vec<usize>,
    /// The reductions, each with its name.
    pub(super) savings: Vec<(usize, String)>,
    /// The unit that the amount's name states, or that its format defines.
    pub(super) unit: Option<AmountUnit>,
    /// Whether the header is that of an API which counts cents under the name `amount`.
    pub(super) may_be_cents: bool,
    pub(super) currency: Option<usize>,
    pub(super) model: Option<usize>,
    pub(super) token_type: Option<usize>,
    pub(super) cost_type: Option<usize>,
    pub(super) description: Vec<usize>,
    /// The product's name, which completes the description.
    pub(super) product: Vec<usize>,
    /// Whether the file is a cloud's export that has all services, but not their category.
    pub(super) has_all_services: bool,
    pub(super) service: Option<usize>,
    /// The cloud's id of the service, such as `AmazonBedrock`.
    pub(super) service_code: Option<usize>,
    pub(super) service_category: Option<usize>,
    pub(super) charge_category: Option<usize>,
    pub(super) charge_types: Vec<usize>,
    pub(super) credit_type: Option<usize>,
    pub(super) project: Option<usize>,
    pub(super) project_name: Option<usize>,
    /// Input, cached input, output and all tokens.
    pub(super) tokens: [Option<usize>; 4],
    /// A quantity and its unit.
    pub(super) quantity: Option<(usize, usize)>,
}

impl Columns {
    /// Returns the columns, or `None` if the row has no day or no amount, and so is not the header.
    ///
    /// # Errors
    /// The amounts are in another currency, or two columns have their name, or the file has only net sums.
    pub(super) fn of(header: &StringRecord) -> Result<Option<Self>, String> {
        let names: Vec<String> = header.iter().map(letters).collect();
        let all = |wanted: &'static str| {
            wanted.split_whitespace().filter_map(|wanted| names.iter().position(|name| name == wanted))
        };
        let find = |wanted| all(wanted).next();
        let Some(day) = find(DAY) else {
            let is_cost_explorer = find("usagetype service") == Some(0) && find("totalcostsusd").is_some();
            return if is_cost_explorer { Err(COST_EXPLORER.to_owned()) } else { Ok(None) };
        };
        let Some((amount, stated)) = amount_column(header, &names)? else { return Ok(None) };
        if let Some(twice) = [day, amount].into_iter().find(|at| names[at + 1..].contains(&names[*at])) {
            return Err(format!("two columns are named {}: remove one", quoted(&header[twice])));
        }
        let is_defined = ["billedcost", "amountvalue"].contains(&names[amount].as_str());
        let has_bare_sign = header[amount].to_lowercase().replace("us$", "").contains('$');
        let has_meters = find(METER).or_else(|| find("skudescription chargedescription")).is_some();
        // The download of Azure's portal.
        let is_cost_analysis = ["usagedate", "servicename", "meter"].into_iter().all(|it| find(it).is_some());
        let is_list_price = names[amount].starts_with(LIST_AMOUNT);
        Ok(Some(Self {
            count: header.len(),
            day,
            end: find(END),
            period_end: find("billingperiodenddate"),
            amount,
            added_amount: find(if is_list_price { "negotiatedsavingsusd" } else { "byokusageinference" }),
            worth: worth_columns(&names, amount),
            covered_by: all(COVERED_BY).collect(),
            savings: all(SAVINGS).filter(|_| has_meters).map(|at| (at, header[at].to_owned())).collect(),
            unit: stated.or(is_defined.then_some(AmountUnit::Dollars)),
            may_be_cents: names[day] == "startingat",
            // Azure has the amount in dollars beside that in the account's currency. A bare `$` can be any
            // dollar.
            currency: find(CURRENCY)
                .or_else(|| find("unit").filter(|_| find("quantity").is_none()))
                .filter(|_| !names[amount].ends_with("usd") || has_bare_sign),
            model: find(MODEL),
            token_type: find("tokentype"),
            cost_type: find("costtype"),
            description: all(METER).chain(all(DESCRIPTION)).collect(),
            product: all(PRODUCT).filter(|_| has_meters).collect(),
            has_all_services: is_cost_analysis || (has_meters && find(CLOUD_SERVICE).is_some()),
            service: find("servicename"),
            service_code: find("lineitemproductcode consumedservice"),
            service_category: find("servicecategory"),
            charge_category: find(CHARGE_CATEGORY),
            charge_types: all(CHARGE_TYPE).collect(),
            credit_type: find("credittype"),
            project: find(PROJECT),
            project_name: find(PROJECT_NAME),
            tokens: [INPUT, CACHED_INPUT, OUTPUT, "totaltokens tokens"].map(find),
            quantity: find("consumedquantity")
                .zip(find("consumedunit"))
                .or_else(|| find("quantity").zip(find("quantityunit unit")))
                .or_else(|| find("lineitemusageamount usageamount").zip(find("pricingunit usageunit"))),
        }))
    }
}

/// Returns a name's letters and digits in lower case, with words for the signs of currencies.
pub(super) fn letters(name: &str) -> String {
    let signs = [
        ("us$", "usd"),
        ("$", "usd"),
        ("¢", "cents"),
        ("€", "eur"),
        ("£", "gbp"),
        ("¥", "jpy"),
        ("₹", "inr"),
    ];
    let name = signs.iter().fold(name.to_lowercase(), |name, (sign, word)| name.replace(sign, word));
    name.chars().filter(|it| it.is_alphanumeric()).collect()
}

/// Finds the columns with a line's cost before commitments and credits, in the currency of its amount.
fn worth_columns(names: &[String], amount: usize) -> Vec<usize> {
    let wanted = match names[amount].as_str() {
        "lineitemunblendedcost" => vec!["pricingpublicondemandcost".to_owned()],
        name if name.contains("billedcost") => {
            ["contracted", "list", "effective"].map(|it| name.replace("billed", it)).to_vec()
        }
        name => vec![format!("payg{name}")],
    };
    wanted.iter().filter_map(|wanted| names.iter().position(|name| name == wanted)).collect()
}

/// Finds the amounts, and the unit that their name states. A column that names dollars or cents is preferred.
fn amount_column(
    header: &StringRecord,
    names: &[String],
) -> Result<Option<(usize, Option<AmountUnit>)>, String> {
    let mut candidates = Vec::new();
    let has_savings = names.iter().any(|name| name.starts_with("negotiatedsavings"));
    for base in AMOUNT.split_whitespace().chain(has_savings.then_some(LIST_AMOUNT)) {
        for (at, name) in names.iter().enumerate() {
            let suffix = name.trim_prefix('x').strip_prefix(base);
            candidates
                .extend(suffix.map(|it| (at, it.strip_prefix("in").filter(|it| it.len() > 2).unwrap_or(it))));
        }
    }
    candidates.extend(names.iter().position(|name| name == "usd").map(|at| (at, "usd")));
    let stated = candidates.iter().find_map(|(at, suffix)| match *suffix {
        "usd" | "dollars" | "usdollars" => Some((*at, Some(AmountUnit::Dollars))),
        "cents" | "cent" | "usdcents" | "uscents" => Some((*at, Some(AmountUnit::Cents))),
        _ => None,
    });
    let plain = candidates.iter().find(|(_, suffix)| suffix.is_empty()).map(|(at, _)| (*at, None));
    let is_currency =
        |suffix: &str| suffix.len() == 3 || suffix.ends_with("usd") || suffix.starts_with("euro");
    match (stated.or(plain), candidates.iter().find(|(_, suffix)| is_currency(suffix))) {
        (None, Some((at, _))) => Err(format!(
            "the column {} is not in US dollars: convert it, and name it cost_usd",
            quoted(&header[*at])
        )),
        (found, _) => Ok(found),
    }
}
