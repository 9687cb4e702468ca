//! Reads and writes files: [scenarios](scenario), which script a run, [saved runs](saved), which record one,
//! and [pages](page), which show one. A [mistake](mistake) says what is wrong with a file, and where.

pub(crate) mod text;
pub(crate) mod io;
pub mod mistake;
pub(crate) mod scenario;
pub mod saved;
pub mod page;
