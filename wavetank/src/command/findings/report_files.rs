//! The options `--html` and `--markdown`, which write findings to files.

use std::{
    env,
    path::{Path, PathBuf},
};

use clap::Args;

use super::FindingsText;
use crate::{
    command::{
        files::{self, OutputKind},
        implementations, invocation,
        mistake::Mistake,
        render::Object,
        shell::quoted,
    },
    files::{
        generated,
        page::{self, Row},
    },
};

#[derive(Clone, Debug, Default, Args)]
pub(in crate::command) struct ReportFiles {
    /// Write an HTML report with traces, overwriting any earlier report
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::Page))]
    html: Option<PathBuf>,
    /// Write a short summary in Markdown, for a CI job's summary
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::Summary))]
    markdown: Option<PathBuf>,
}

impl ReportFiles {
    /// Fails if two of these options and the `others` name one file.
    pub(in crate::command) fn assert_distinct(&self, others: &[&Option<PathBuf>]) -> Result<(), Mistake> {
        files::assert_kept(&[] as &[&Path], &[&[&self.html, &self.markdown], others].concat())
    }

    /// The files of an output folder, under names that the user's files do not have.
    pub(in crate::command) fn in_folder(folder: &Path) -> Self {
        let free = |kind: OutputKind, name| {
            generated::free_path_by(&folder.join(name), |taken| kind.may_replace(taken))
        };
        Self {
            html: Some(free(OutputKind::Page, "index.html")),
            markdown: Some(free(OutputKind::Summary, "summary.md")),
        }
    }

    pub(in crate::command) fn are_wanted(&self) -> bool {
        self.html.is_some() || self.markdown.is_some()
    }

    /// Writes the files. The HTML report ends with a table of the `questions`.
    pub(in crate::command) fn write(
        &self,
        findings: &FindingsText,
        questions: &[Row<'_>],
    ) -> Result<(), Mistake> {
        let summarised = self
            .markdown
            .as_ref()
            .map_or(Ok(()), |path| files::write(OutputKind::Summary, path, &findings.markdown()));
        if let Some(path) = &self.html {
            let report = Object::default()
                .with("headline", findings.headline())
                .with("origin", origin())
                .with("findings", findings);
            files::write_page("HTML report", path, &page::with_report(&findings.title, &report, questions))?;
        }
        summarised
    }
}

/// The present command line and its folder, unless this is a test.
fn origin() -> Option<String> {
    let folder = env::current_dir().ok().filter(|_| implementations::known().is_program)?;
    let words =
        Vec::from_iter(env::args_os().skip(1).map(|word| quoted(&word.to_string_lossy()).into_owned()));
    Some(format!("`{} {}` in {}", invocation::command(), words.join(" "), folder.display()))
}
