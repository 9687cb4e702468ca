//! A real browser without a network.

use std::{
    fs,
    path::PathBuf,
    process::{Command, Stdio},
    thread,
};

use crate::needs;

/// The names under which Chromium is installed.
const BROWSERS: [&str; 4] = ["chromium", "chromium-browser", "google-chrome", "chrome"];

pub(crate) fn browser() -> &'static str {
    let starts = |name: &&str| {
        let started =
            Command::new(name).arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status();
        started.is_ok_and(|status| status.success())
    };
    let found = BROWSERS.into_iter().find(|name| starts(name)).unwrap_or(BROWSERS[0]);
    needs::program(found);
    found
}

pub(crate) fn path(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name)
}

/// How a page is looked at.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sight {
    pub(crate) width: u32,
    pub(crate) height: u32,
    pub(crate) dark: bool,
}

/// Whatever shows must do so on a desk and on a phone, by day and by night.
pub(crate) const SIGHTS: [Sight; 4] = [
    Sight { width: 1280, height: 800, dark: false },
    Sight { width: 1280, height: 800, dark: true },
    Sight { width: 400, height: 800, dark: false },
    Sight { width: 400, height: 800, dark: true },
];

/// The smallest window in which the first screen must explain a failure.
pub(crate) const LAPTOP: Sight = Sight { width: 1280, height: 720, dark: false };

/// The page as a browser has it after its scripts have run. No name can be looked up, so that nothing is loaded.
fn rendered(browser: &str, page: &str, dark: bool) -> String {
    // Tests run at the same time, and no two browsers share a profile.
    let test = thread::current().name().unwrap_or("test").replace("::", "-");
    let output = Command::new(browser)
        .args(["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"])
        .args(["--disable-background-networking", "--disable-component-update", "--no-first-run"])
        .args([
            "--host-resolver-rules=MAP * ~NOTFOUND",
            "--window-size=1300,900",
            "--virtual-time-budget=20000",
        ])
        .arg(format!("--blink-settings=preferredColorScheme={}", if dark { 0 } else { 1 }))
        .arg(format!("--user-data-dir={}", path(&format!("browser-{test}")).display()))
        .args(["--dump-dom", page])
        .output()
        .expect("the browser starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("a page in UTF-8")
}

/// What a script finds on a page that it is added to, in lines. It hands them to `tell`. The page is as wide as it is to be seen,
/// which a window cannot always be.
pub(crate) fn probe(
    browser: &str,
    name: &str,
    page: &str,
    fragment: &str,
    script: &str,
    sight: Sight,
) -> Vec<String> {
    let Sight { width, height, dark } = sight;
    let (inner, outer) = (path(&format!("{name}.html")), path(&format!("{name}-frame.html")));
    let tell = "const tell = lines => parent.postMessage(lines.join('\\n'), '*');";
    let probed = page.replace("</body>", &format!("<script>{{{tell}\n{script}}}</script></body>"));
    fs::write(&inner, probed).expect("the directory for temporary files can be written");
    let frame = format!(
        "<meta charset=utf-8><meta name=color-scheme content='light dark'><pre></pre>
         <script>onmessage = event => document.querySelector('pre').textContent = 'FOUND\\n' + event.data + '\\nEND'</script>
         <iframe src='{name}.html{fragment}' width={width} height={height}></iframe>"
    );
    fs::write(&outer, frame).expect("the directory for temporary files can be written");
    let dom = rendered(browser, &format!("file://{}", outer.display()), dark);
    let found = dom.split_once("<pre>FOUND\n").and_then(|(_, rest)| rest.split_once("\nEND"));
    let found = found.unwrap_or_else(|| panic!("the page told nothing: {dom}")).0;
    found.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&").lines().map(str::to_owned).collect()
}

/// Returns the lines that a script adds to `found`. The script may use `await`, and the helpers of the files below.
pub(crate) fn finds(name: &str, page: &str, script: &str, sight: Sight) -> Vec<String> {
    finds_at(name, page, "", script, sight)
}

/// The same, at an address within the page.
pub(crate) fn finds_at(name: &str, page: &str, fragment: &str, script: &str, sight: Sight) -> Vec<String> {
    let helpers = concat!(include_str!("contrast.js"), include_str!("strip.js"), include_str!("grid.js"));
    let script = format!(
        "{helpers} const found = [];
         (async () => {{ {script} }})().catch(error => found.push(error)).then(() => tell(found));"
    );
    probe(browser(), name, page, fragment, &script, sight)
}
