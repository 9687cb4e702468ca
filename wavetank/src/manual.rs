//! Builds links to the documentation, which is not installed with the executable.

/// `repository` in the workspace's `Cargo.toml`, which `.ci/set_address` sets.
const ADDRESS: &str = env!("CARGO_PKG_REPOSITORY");

/// Returns the URL of the guide with this file name, for this version.
pub(crate) fn page(name: &str) -> String {
    page_at(ADDRESS, name)
}

/// The address of the repository, once it is known.
#[cfg(feature = "cli")]
pub(crate) fn address() -> Option<&'static str> {
    (!is_placeholder(ADDRESS)).then_some(ADDRESS)
}

fn is_placeholder(address: &str) -> bool {
    address.starts_with("https://example.org/")
}

fn page_at(address: &str, name: &str) -> String {
    // A link to the placeholder would lead nowhere.
    if is_placeholder(address) {
        return format!("docs/{name} in the wavetank repository");
    }
    format!("{address}/blob/v{}/docs/{name}", env!("CARGO_PKG_VERSION"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_is_a_link_once_the_address_is_known() {
        let link = page_at("https://example.com/a/wavetank", "go.md");
        assert!(link.starts_with("https://example.com/a/wavetank/blob/v") && link.ends_with("/docs/go.md"));
        assert!(!page_at("https://example.org/wavetank", "go.md").contains("example.org"));
    }
}
