//! A public struct without a default gets no new field, because users write it whole.
//!
//! `cargo-semver-checks` can only forbid new fields in all structs or in none. So this test compares
//! the sources with those of the last release. It does not see structs that a macro defines.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use syn::{Attribute, ItemImpl, ItemStruct, ItemType, Type, UseRename, Visibility, visit::Visit};
use tempfile::TempDir;

/// Marks an item that was only public for another crate of this workspace.
const INTERNAL: &str = "#[doc(hidden)] // Internal.\n";

/// A crate whose released documentation says this has offered users nothing.
const UNSTABLE: &str = "its interface may change in any version";

/// Published packages that are workspaces of their own.
const OTHER_WORKSPACES: [&str; 1] = ["adapters/openraft-tokio"];

/// A struct that users can write whole: it and its fields are public, and it is exhaustive.
struct Whole {
    name: String,
    /// Those of a tuple struct are numbered.
    fields: BTreeSet<String>,
}

/// What source files declare.
#[derive(Default)]
struct Declared {
    structs: Vec<Whole>,
    /// The names of all public structs, also of those that users cannot write whole.
    public: BTreeSet<String>,
    with_default: BTreeSet<String>,
    /// Each old name with its present one.
    aliases: BTreeSet<(String, String)>,
}

impl Declared {
    fn read(&mut self, source: &str) {
        self.visit_file(&syn::parse_file(source).expect("it is Rust"));
    }

    /// Whether a struct is still there, perhaps by another name, but with other fields. Structs that
    /// are gone are left to `cargo-semver-checks`, which knows whether users could name them.
    fn has_changed(&self, old: &Whole) -> bool {
        let is_it =
            |name: &String| *name == old.name || self.aliases.contains(&(old.name.clone(), name.clone()));
        let is_kept = self.structs.iter().any(|now| is_it(&now.name) && now.fields == old.fields);
        self.public.iter().any(is_it) && !is_kept
    }

    /// The structs of a released file that users can no longer write as they did.
    fn broken(&self, released_source: &str) -> Vec<String> {
        let mut released = Self::default();
        // The parser drops comments, so the mark becomes an attribute that also allows new fields.
        released.read(&released_source.replace(INTERNAL, "#[non_exhaustive]"));
        let fixed = released.structs.iter().filter(|old| !released.with_default.contains(&old.name));
        fixed
            .filter(|old| self.has_changed(old))
            .map(|old| format!("{} {:?}", old.name, old.fields))
            .collect()
    }
}

impl Visit<'_> for Declared {
    fn visit_item_struct(&mut self, item: &ItemStruct) {
        let name = item.ident.to_string();
        if item.attrs.iter().any(derives_default) {
            self.with_default.insert(name.clone());
        }
        let is_public = |visibility: &Visibility| matches!(visibility, Visibility::Public(_));
        if !is_public(&item.vis) {
            return;
        }
        self.public.insert(name.clone());
        let is_exhaustive = !item.attrs.iter().any(|attribute| attribute.path().is_ident("non_exhaustive"));
        if is_exhaustive && item.fields.iter().all(|field| is_public(&field.vis)) {
            let names = item.fields.iter().enumerate().map(|(place, field)| {
                field.ident.as_ref().map_or_else(|| place.to_string(), ToString::to_string)
            });
            self.structs.push(Whole { name, fields: names.collect() });
        }
    }

    fn visit_item_impl(&mut self, item: &ItemImpl) {
        let is_default = item.trait_.as_ref().is_some_and(|(_, path, _)| path.is_ident("Default"));
        if is_default && let Some(name) = name_of(&item.self_ty) {
            self.with_default.insert(name);
        }
    }

    fn visit_use_rename(&mut self, item: &UseRename) {
        self.aliases.insert((item.rename.to_string(), item.ident.to_string()));
    }

    fn visit_item_type(&mut self, item: &ItemType) {
        if let Some(name) = name_of(&item.ty) {
            self.aliases.insert((item.ident.to_string(), name));
        }
    }
}

fn derives_default(attribute: &Attribute) -> bool {
    let Ok(list) = attribute.meta.require_list() else { return false };
    list.path.is_ident("derive")
        && list.tokens.clone().into_iter().any(|token| token.to_string() == "Default")
}

fn name_of(declared: &Type) -> Option<String> {
    let Type::Path(declared) = declared else { return None };
    Some(declared.path.segments.last()?.ident.to_string())
}

/// The files below a folder, at any depth.
fn files_below(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    let paths = entries.map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

fn sources(package: &Path) -> impl Iterator<Item = String> + use<> {
    let files = files_below(&package.join("src")).into_iter();
    let files = files.filter(|path| path.extension().is_some_and(|extension| extension == "rs"));
    files.map(|path| fs::read_to_string(path).unwrap())
}

fn is_published(manifest: &Path) -> bool {
    let text = fs::read_to_string(manifest).unwrap();
    let has = |wanted: &str| text.lines().any(|line| line == wanted);
    has("[package]") && !has("publish = false")
}

fn is_unstable(package: &Path) -> bool {
    fs::read_to_string(package.join("src/lib.rs")).is_ok_and(|source| source.contains(UNSTABLE))
}

#[test]
fn structs_without_a_default_keep_their_fields() {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let release = TempDir::new().unwrap();
    let archive = here.join("released/api.tar.xz");
    assert!(
        Command::new("tar")
            .arg("-xJf")
            .arg(archive)
            .arg("-C")
            .arg(release.path())
            .status()
            .unwrap()
            .success()
    );
    let mut manifests = files_below(release.path());
    manifests.retain(|path| path.ends_with("Cargo.toml") && is_published(path));
    assert!(10 < manifests.len(), "only {} packages were released", manifests.len());
    let packages = manifests.iter().map(|manifest| manifest.parent().unwrap());
    let packages = packages.filter(|package| !is_unstable(package));

    // All packages together, because a struct may move to another one and be exported from there.
    let mut present = Declared::default();
    let workspace = fs::read_to_string(here.join("../../Cargo.toml")).unwrap();
    let (_, members) = workspace.split_once("\nmembers = [").unwrap();
    let (members, _) = members.split_once(']').unwrap();
    for member in members.split('"').skip(1).step_by(2).chain(OTHER_WORKSPACES) {
        let package = here.join("../..").join(member);
        if is_published(&package.join("Cargo.toml")) {
            sources(&package).for_each(|source| present.read(&source));
        }
    }
    // Parsing is slow, and many files have no struct.
    let with_structs = packages.flat_map(sources).filter(|source| source.contains("pub struct "));
    let broken: Vec<_> = with_structs.flat_map(|source| present.broken(&source)).collect();
    assert!(
        broken.is_empty(),
        "users write these structs whole, so they must keep exactly these public fields:\n{}",
        broken.join("\n")
    );
}

#[test]
fn a_new_field_is_found_unless_users_cannot_miss_it() {
    let is_broken = |released: &str, now: &str| {
        let mut present = Declared::default();
        present.read(now);
        !present.broken(released).is_empty()
    };
    let plain = "pub struct A { pub a: u8 }";
    let grown = "pub struct A { pub a: u8, pub b: u8 }";
    assert!(!is_broken(&format!("{INTERNAL}{plain}"), grown));
    assert!(is_broken(&format!("#[doc(hidden)] // Released.\n{plain}"), grown));
    assert!(is_broken(plain, &format!("{INTERNAL}{grown}")), "a later mark takes nothing back");
    assert!(is_broken(plain, grown));
    assert!(is_broken(plain, "pub struct A { pub a: u8, b: u8 }"));
    assert!(is_broken(plain, &format!("#[non_exhaustive] {plain}")));
    assert!(is_broken(plain, &format!("#[derive(Default)] {grown}")));
    assert!(is_broken("pub struct A(pub u8);", "pub struct A(pub u8, pub u8);"));
    assert!(is_broken(plain, "pub struct B { pub a: u8, pub b: u8 } pub type A = B;"));
    assert!(!is_broken(plain, plain));
    assert!(!is_broken(plain, "pub struct B { pub a: u8 } pub use B as A;"));
    assert!(!is_broken(&format!("#[derive(Clone, Default)] {plain}"), grown));
    assert!(!is_broken(&format!("{plain} impl Default for A {{}}"), grown));
    assert!(!is_broken(&format!("#[non_exhaustive] {plain}"), grown));
    assert!(!is_broken("pub struct A { a: u8 }", grown));
}
