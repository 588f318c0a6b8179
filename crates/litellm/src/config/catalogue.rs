//! The model catalogue by which an import judges its models: a cluster's, or the one in the binary.

use crate::parse_loose_values::text;
use quorate_catalog::internal::{ExtraChanges, LEVEL_OPTIONS, ObjectOptions, OptionKind};
use quorate_catalog::stored::LEVEL_JSON;
use quorate_catalog::{Catalog, Date, Listing, ObjectId};
use quorate_domain::LogTime;
use quorate_gateway_admin::Document;
use quorate_prices::embedded_date;
use quorate_prices::internal::{PriceList, prepare_with};
use serde_json::{Value, json};

/// A model catalogue at a time.
pub(crate) struct Catalogue {
    /// It has only prices.
    pub(crate) catalog: Catalog,
    pub(crate) now: LogTime,
    /// The format level of the cluster that gets the result.
    pub(crate) level: u32,
}

/// The binary's catalogue on the day of its table, for a new cluster.
impl Default for Catalogue {
    fn default() -> Self {
        let now = embedded_date().map_or(LogTime::from_millis(0), Date::start);
        Self { catalog: Catalog::default(), now, level: LEVEL_OPTIONS }
    }
}

impl Catalogue {
    /// Returns whether the cluster can store a `base_model`.
    pub(super) const fn has_base_models(&self) -> bool {
        self.level >= LEVEL_OPTIONS
    }

    pub(super) fn listing(&self, vendor: &str, name: &str) -> Option<Listing> {
        PriceList::of(&self.catalog).listing(vendor, name)
    }

    /// Returns the entry of a model's `base_model`, or else that of its name at its provider.
    pub(super) fn listing_of(&self, provider: &Value, model: &Value) -> Option<Listing> {
        match model["base_model"].as_str() {
            Some(base) => base.split_once('/').and_then(|(vendor, name)| self.listing(vendor, name)),
            None => self.listing(&text(&provider["vendor"]), &text(&model["upstream_model"])),
        }
    }

    /// Describes the retirement of a model that its vendor no longer serves.
    pub(super) fn retirement(&self, provider: &Value, model: &Value) -> Option<String> {
        let Listing { vendor, name, retires, successor, .. } = self.listing_of(provider, model)?;
        let day = retires.filter(|day| day.start() <= self.now)?;
        let successor = successor.unwrap_or_else(|| "another model".to_owned());
        Some(format!(
            "{vendor} retired {name} on {day}, so its requests may fail: replace it with {successor}"
        ))
    }

    /// Reads both as a node would, and returns whether the catalogue can fill in the rest.
    pub(super) fn is_complete(&self, provider: &Value, model: &Value) -> Result<bool, String> {
        let (mut provider, mut model) = (provider.clone(), model.clone());
        (provider["name"], model["name"], model["provider"]) = (json!("it"), json!("it"), json!("it"));
        let options: ObjectOptions = serde_json::from_value(OptionKind::MODEL.take(&mut model))
            .map_err(|it| format!("base_model: {it}"))?;
        let document: Document =
            serde_json::from_value(json!({ "providers": [provider], "models": [model] }))
                .map_err(|it| it.to_string())?;
        let services = document.models.iter().map(|it| (ObjectId::Model(it.name.clone()), options.clone()));
        let extra = ExtraChanges { services: services.collect(), ..ExtraChanges::default() };
        Ok(prepare_with(&self.catalog, &document.changes(), &extra, LEVEL_JSON).is_ok())
    }
}
