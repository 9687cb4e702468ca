//! Reads and writes wavetank's file formats: [scenarios](scenario) script a run, [saved
//! runs](saved) record one, and [HTML traces](page) display one. The [`mistake`] module reports
//! errors in a file, with their location.

pub(crate) mod io;
pub(crate) mod lock;
pub(crate) mod generated;
pub(crate) mod mistake;
pub(crate) mod scenario;
pub(crate) mod saved;
pub(crate) mod output;
pub(crate) mod page;
