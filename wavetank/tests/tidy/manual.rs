//! The manual stays short enough to read.
//!
//! A page in `docs/` counts as a guide, unless it has the results or the index lists it under "Reference".

use crate::tree::File;

/// The parts of the manual, and the most bytes that each may have.
const PARTS: [(&str, usize); 3] = [("guides", 160_000), ("reference", 90_000), ("results", 10_000)];

pub(crate) fn oversized_parts(files: &[File]) -> Vec<String> {
    let index = files.iter().find(|file| file.path == "docs/README.md").expect("it is there");
    let reference = index.text.split("\n## ").find(|section| section.starts_with("Reference\n"));
    let reference = reference.expect("the index lists the reference");
    let part_of = |file: &File| match file.path.strip_prefix("docs/")? {
        name if name.contains('/') || !file.has_extension("md") => None,
        "results.md" => Some("results"),
        name if reference.contains(&format!("]({name})")) => Some("reference"),
        _ => Some("guides"),
    };
    let complaint = |(part, limit)| {
        let pages = files.iter().filter(|file| part_of(file) == Some(part));
        let size = pages.map(|page| page.text.len()).sum::<usize>();
        (limit < size).then(|| format!("docs: {size} bytes of {part}, more than {limit}"))
    };
    PARTS.into_iter().filter_map(complaint).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_has_its_own_limit() {
        let complaints = |path, size| {
            let index = File::new("docs/README.md", "\n## Reference\n[a](steps.md)");
            oversized_parts(&[index, File::new(path, &"x".repeat(size))]).len()
        };
        for (path, (_, limit)) in ["docs/new.md", "docs/steps.md", "docs/results.md"].into_iter().zip(PARTS) {
            assert_eq!([complaints(path, limit - 100), complaints(path, limit + 1)], [0, 1], "{path}");
        }
    }
}
