//! What was found in published code, as scripts in `quality/found`.

use std::{path::Path, sync::Arc};

use wavetank::{implementation::Implementation, internal, scenario};
use wavetank_sim::run::{Subject, Verdict};

/// Asserts that each script in this folder still shows its fault in this program, and that the core survives it.
pub(crate) fn assert_only_in(program: Arc<dyn Implementation>, folder: &str) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../quality/found").join(folder);
    let paths = internal::files_in(&folder).expect("the folder can be read");
    assert!(!paths.is_empty());
    let programs = [program];
    for path in paths {
        let scenario = scenario::load(&path).unwrap_or_else(|mistake| panic!("{mistake}"));
        let name = scenario.name();
        let there = internal::play(&scenario, Subject::new(&programs)).verdict;
        let Ok(Verdict::Fail(violation)) = there else { panic!("{name}: {there:?}") };
        assert_eq!(Some(violation.check.as_str()), scenario.breaks(), "{name}");
        let here = internal::play(&scenario, Subject::new(&[wavetank_built_in::reference()])).verdict;
        assert_eq!(here, Ok(Verdict::Pass), "{name}");
    }
}
