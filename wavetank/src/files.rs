//! Files: [scenarios](scenario), which script a run, and [saved runs](saved), which record one. A
//! [mistake](mistake) says what is wrong with a file, and where.

pub(crate) mod text;
pub(crate) mod io;
pub mod mistake;
pub mod scenario;
pub mod saved;
pub mod page;
