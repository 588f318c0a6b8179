//! Tests of files as vendors export them and spreadsheets save them.

use super::*;
use crate::{BillLine, BillLineKind, BillTokens, DateOrder};

fn read_with(options: FileOptions, text: &str) -> Result<Vec<BillLine>, String> {
    let mut reader = FileReader::new(options);
    reader.add(text).map_err(|error| error.to_string())?;
    Ok(reader.finish())
}

fn read(text: &str) -> Result<Vec<BillLine>, String> {
    read_with(FileOptions::default(), text)
}

fn summary(lines: &[BillLine]) -> Vec<String> {
    lines.iter().map(|line| format!("{} {} {}", line.day, line.item, line.usd)).collect()
}

#[test]
fn every_notation_gives_the_same_bill() {
    for text in [
        "date,model,cost_usd\n2026-12-01,o3,1234.5\n2026-12-13,o3,-0.25\n",
        "date,model,cost_total,byok_usage_inference\n2026-12-01,o3,34.5,1200\n2026-12-13,o3,-0.25,\n",
        "Day;Model;Cost ($)\n01.12.2026;o3;1.234,50\n13.12.2026;o3;-0,25\n",
        "sep=;\nDate;Model;Amount\n01/12/2026;o3;1\u{a0}234,50 $\n13/12/2026;o3;−0,25 $\n",
        "Bill, December\n\nDATE\tMODEL\tTotal Cost\n12/1/26\to3\t$1,234.50\n12/13/26\to3\t($0.25)\nTotal\t\t$1,234.25\n",
        "date,model,cost\n1-Dec-26, o3 ,\"USD 1,234.50\"\n,,\n13-Dec-26,o3,0.25-\n,Total,1234.25\nExported today\n",
        "date,model,cost\n,,$\n2026-12-01,o3,1234.5\n2026-12-13,o3,-0.25\n",
        "date|model|cost_cents\n46357|o3|123450\n46357|Total|123450\n46369|o3|-25\n",
        "date,model,cost\n2026-12-01T01:00Z,o3,1.2E+3\ndate,model,cost\n2026-12-01T02:00Z,o3,34.5\n20261213,o3,-25¢\n",
    ] {
        assert_eq!(summary(&read(text).unwrap()), ["2026-12-01 o3 1234.5", "2026-12-13 o3 -0.25"], "{text}");
    }
}

#[test]
fn a_file_that_cannot_be_read_right_is_refused_with_its_cause() {
    for (text, cause) in [
        ("", "no header"),
        ("date,model,cost\n", "no line with an amount"),
        ("date,model,cost,currency\n2026-12-01,o3,1.5,EUR", "line 2: the amount is in \"EUR\""),
        ("date,model,Cost ($),currency\n2026-12-01,o3,1.5,CAD", "the amount is in \"CAD\""),
        ("date,model,amount,unit\n2026-12-01,o3,1.5,EUR", "line 2: the amount is in \"EUR\""),
        ("date,model,cost,Currency name\n2026-12-01,o3,1.5,EUR", "line 2: the amount is in \"EUR\""),
        ("date,model,Cost (EUR)\n2026-12-01,o3,1.5", "\"Cost (EUR)\" is not in US dollars"),
        ("date,model,cost_inr\n2026-12-01,o3,1.5", "is not in US dollars"),
        ("date,model,cost\n2026-12-01,o3,€1.50", "\"€1.50\" is not in US dollars"),
        ("date,model,cost\n2026-12-01,o3,CA$1.50", "is not in US dollars"),
        ("date,model,cost\n2026-12-01,o3,150", "give --amounts-in"),
        ("starting_at,model,amount,currency\n2026-12-01,o3,123.45,USD", "give --amounts-in"),
        ("date;model;cost\n2026-12-01;o3;1.234", "\"1.234\" is ambiguous: give --decimal-mark"),
        ("date;model;cost\n2026-12-01;o3;1.5\n2026-12-02;o3;1,5", "another notation than \"1.5\" in line 2"),
        ("date,model,cost\n01/12/2026,o3,1.5", "\"01/12/2026\" is ambiguous: give --date-order"),
        ("date,model,cost_usd\n2026-12-01,o3,1,5", "4 cells for 3 columns"),
        ("date,model,cost_usd\n2026-12-01,o3,1\n2026-12-02,o", "may be cut off"),
        ("date,cost_usd,model\n2026-12-01,1,\"o3\n2026-12-02,1,o3\n", "quote is not closed"),
        ("date,model,cost_usd\n2026-12-01,o3,1\n2026-12-02,o3,", "\"o3\" has no amount"),
        ("date,model,cost_usd\n2026-12-01,o3,1\n,o4,2", "line 3: it has no date"),
        ("date,model,cost_usd\n2026-12-01,o3,#VALUE!", "is not a number"),
        ("date,cost,cost\n2026-12-01,1.5,2.5", "two columns"),
        ("date,model,cost_usd\n2026-12-01T00:00:00-08:00,o3,1", "local time zone"),
        ("start,end,model,cost_usd\n2026-12-01,2027-01-01,o3,1", "not within one UTC day"),
    ] {
        let error = read(text).unwrap_err();
        assert!(error.contains(cause), "{text}: {error}");
    }
}

#[test]
fn options_settle_what_is_ambiguous() {
    let options = FileOptions {
        amounts_in: Some(AmountUnit::Cents),
        decimal_mark: Some(DecimalMark::Comma),
        date_order: Some(DateOrder::MonthFirst),
    };
    let lines = read_with(options, "date;model;cost\n01/12/2026;o3;1.234").unwrap();
    assert_eq!(summary(&lines), ["2026-01-12 o3 12.34"]);
    assert!(read_with(options, "date,cost_usd\n2026-12-01,1").unwrap_err().contains("another unit"));
}

#[test]
fn the_downloads_of_the_vendors_consoles_are_read() {
    let openai = read(
        "start_time,end_time,amount_value,amount_currency,quantity,quantity_unit,line_item,project_id\n\
         1789862400,1789948800,0.0250000000000000000000,usd,12500.0,tokens,\"o3, output\",proj_1\n\
         1789948800,1790035200,,,,,,\n",
    )
    .unwrap();
    assert_eq!(summary(&openai), ["2026-09-20 o3, output 0.025", "2026-09-21  0"]);
    assert_eq!(openai[0].tokens, Some(BillTokens::new(0, 0, 12_500)));
    assert_eq!(openai[0].project.as_deref(), Some("proj_1"));
    let anthropic = read(
        "usage_date_utc,model,workspace,token_type,list_price_usd,cost_usd,cost_type\n\
         2026-09-21,--,Default,--,0.04,0.03,web_search\n\
         2026-09-21,Claude Sonnet 5,Default,output,2.00,1.50,token\n",
    );
    assert_eq!(
        summary(&anthropic.unwrap()),
        ["2026-09-21 Claude Sonnet 5, output 1.5", "2026-09-21 web_search 0.03"]
    );
}

#[test]
fn focus_separates_models_from_taxes_and_other_services() {
    let lines = read(
        "BilledCost,BillingCurrency,x_BilledCostInUsd,ChargePeriodStart,ChargePeriodEnd,ChargeCategory,\
         ServiceCategory,ServiceName,ChargeDescription,ConsumedQuantity,ConsumedUnit\n\
         1,EUR,1.1,2026-12-01T00:00Z,2026-12-02T00:00Z,Usage,AI and Machine Learning,AI,o3-Inp,1.25,1K tokens\n\
         2,EUR,2.2,2026-12-01T00:00Z,2026-12-02T00:00Z,Usage,Compute,Machines,large,24,Hours\n\
         3,EUR,3.3,2026-12-01T00:00Z,2027-01-01T00:00Z,Tax,AI and Machine Learning,AI,VAT,NULL,NULL\n",
    )
    .unwrap();
    assert_eq!(
        summary(&lines),
        ["2026-12-01 Machines 2.2", "2026-12-01 Tax 3.3", "2026-12-01 o3-Inp | AI 1.1"]
    );
    let kinds: Vec<_> = lines.iter().map(|line| (line.kind, line.tokens)).collect();
    let usage = (BillLineKind::Usage, Some(BillTokens::new(1_250, 0, 0)));
    assert_eq!(kinds, [(BillLineKind::OtherService, None), (BillLineKind::NotUsage, None), usage]);
}
