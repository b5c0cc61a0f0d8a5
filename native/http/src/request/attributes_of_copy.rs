//! The metadata and tags of a copy, which come from its source or from its request according to the directives.

use crate::errors::Failure;
use crate::message::fields::Fields;
use crate::request::{attributes, tags};
use openlake_object::{CUSTOMER_ALGORITHM, ENCRYPTION, Metadata, STORAGE_CLASS};

const METADATA_DIRECTIVE: &str = "x-amz-metadata-directive";
const TAGGING_DIRECTIVE: &str = "x-amz-tagging-directive";

/// The attributes that a copy request specifies. `None` inherits the source's.
pub(crate) struct AttributesOfCopy {
    description: Option<Vec<(String, String)>>,
    tags: Option<Vec<(String, String)>>,
    placement: Vec<(String, String)>,
    names_class: bool,
}

impl AttributesOfCopy {
    pub(crate) fn read(fields: &Fields<'_>) -> Result<AttributesOfCopy, Failure> {
        let replaces_metadata = replaces(fields, METADATA_DIRECTIVE, "metadata")?;
        let replaces_tags = replaces(fields, TAGGING_DIRECTIVE, "tagging")?;
        // S3 validates metadata even if the copy does not use it.
        let description = attributes::description(fields)?;
        Ok(AttributesOfCopy {
            description: replaces_metadata.then_some(description),
            tags: replaces_tags.then(|| tags::read(fields)).transpose()?,
            placement: attributes::placement(fields)?,
            names_class: fields.get(STORAGE_CLASS).is_some(),
        })
    }
    /// Whether the copy may carry something else than its source. Otherwise an object can't be copied onto itself.
    pub(crate) fn changes_something(&self) -> bool {
        self.description.is_some() || self.tags.is_some() || self.names_class || !self.placement.is_empty()
    }
    /// All that the copy of an object with the metadata `source` carries, but for its checksum.
    pub(crate) fn over(&self, source: &Metadata) -> Result<Metadata, Failure> {
        let inherited = || {
            source
                .pairs
                .iter()
                .filter(|(name, _)| attributes::describes(name))
                .cloned()
                .collect()
        };
        let mut pairs: Vec<(String, String)> = self.description.clone().unwrap_or_else(inherited);
        pairs.extend(self.placement.iter().cloned());
        let mut metadata = Metadata { pairs };
        match &self.tags {
            Some(tags) => metadata.set_tags(tags.iter().map(|(key, value)| (key.as_str(), value.as_str()))),
            None => metadata.set_tags(source.tags()),
        }
        attributes::check_size(&metadata)?;
        Ok(metadata)
    }
}

/// Whether the source has an attribute that a copy gets only from its own request.
pub(crate) fn loses_in_copy(source: &Metadata) -> bool {
    let names = [ENCRYPTION, CUSTOMER_ALGORITHM, STORAGE_CLASS, attributes::REDIRECT];
    names.iter().any(|name| source.get(name).is_some())
}

/// Whether a copy gets the tags of its source, whichever it names itself.
pub(crate) fn inherits_tags(fields: &Fields<'_>) -> bool {
    fields.get(TAGGING_DIRECTIVE) != Some("REPLACE")
}

fn replaces(fields: &Fields<'_>, directive: &'static str, what: &str) -> Result<bool, Failure> {
    match fields.get(directive) {
        None | Some("COPY") => Ok(false),
        Some("REPLACE") => Ok(true),
        Some(other) => Err(Failure::argument(directive, other, format!("Unknown {what} directive."))
            .with_element("Detail", format!("{directive} is {other:?}; it must be COPY or REPLACE."))),
    }
}
