//! Tests of which names survive a power loss.

use super::*;

fn create(tree: &mut Tree, folder: u64, name: &str, is_folder: bool) -> u64 {
    let made = tree.apply(&Naming::Create((folder, name.into()), is_folder));
    made.expect("there is a folder").expect("it is new")
}

/// The paths that power losses leave.
fn outcomes(tree: &Tree, guarantees: impl Into<Option<Guarantees>> + Copy) -> BTreeSet<String> {
    let outcome = |decisions: u32| {
        let mut tree = tree.clone();
        let mut changes = 0..;
        tree.lose_power(guarantees.into(), || {
            changes.next().is_some_and(|change| decisions >> change & 1 == 1)
        });
        let paths = (TOP + 1..=tree.last).filter_map(|node| tree.path(node)?.into_string().ok());
        let mut paths: Vec<_> = paths.collect();
        paths.sort();
        paths.join(" ")
    };
    (0..16).map(outcome).collect()
}

#[test]
fn names_survive_in_any_order_unless_there_is_a_journal() {
    let mut tree = Tree::default();
    create(&mut tree, TOP, "a", false);
    let below = create(&mut tree, TOP, "b", true);
    create(&mut tree, below, "c", false);
    let expected = ["", "a", "a b", "a b b/c", "b", "b b/c"].map(str::to_owned);
    assert_eq!(outcomes(&tree, Guarantees::AsDocumented), expected.into());
    let expected = ["", "a", "a b", "a b b/c"].map(str::to_owned);
    assert_eq!(outcomes(&tree, Guarantees::Ext4), expected.into());
    tree.sync(TOP, Some(Guarantees::AsDocumented), false, false);
    assert_eq!(outcomes(&tree, Guarantees::AsDocumented), ["a b", "a b b/c"].map(str::to_owned).into());
}

#[test]
fn a_moved_file_needs_a_sync_of_its_new_folder() {
    let after_syncs = |guarantees, synced: &[&str]| {
        let mut tree = Tree::default();
        let old = create(&mut tree, TOP, "old", true);
        let new = create(&mut tree, TOP, "new", true);
        create(&mut tree, old, "file", false);
        tree.sync(TOP, Some(guarantees), false, false);
        tree.sync(old, Some(guarantees), false, false);
        let rename = Naming::Rename((old, "file".into()), (new, "file".into()), Rename::Replace);
        tree.apply(&rename).expect("it is there");
        for name in synced {
            let folder = tree.find(TOP, name.as_ref()).expect("it is there");
            tree.sync(folder, Some(guarantees), false, false);
        }
        Vec::from_iter(outcomes(&tree, guarantees))
    };
    let moved = "new new/file old";
    assert_eq!(after_syncs(Guarantees::AsDocumented, &[]), [moved, "new old old/file"]);
    assert_eq!(after_syncs(Guarantees::AsDocumented, &["old"]), [moved, "new old"]);
    assert_eq!(after_syncs(Guarantees::AsDocumented, &["new"]), [moved]);
    assert_eq!(after_syncs(Guarantees::AsDocumented, &["old", "new"]), [moved]);
    assert_eq!(after_syncs(Guarantees::Ext4, &["old"]), [moved]);
}

#[test]
fn a_file_is_not_lost_by_moving_it() {
    let mut tree = Tree::default();
    create(&mut tree, TOP, "file", false);
    tree.sync(TOP, Some(Guarantees::AsDocumented), false, false);
    let below = create(&mut tree, TOP, "below", true);
    for (old, new) in [((TOP, "file"), "moved"), ((below, "moved"), "again")] {
        let new = (below, new.into());
        tree.apply(&Naming::Rename((old.0, old.1.into()), new, Rename::Replace)).expect("it is there");
    }
    let expected = ["file", "below file", "below below/moved", "below below/again"].map(str::to_owned);
    assert_eq!(outcomes(&tree, Guarantees::AsDocumented), expected.into());
    tree.sync(below, Some(Guarantees::AsDocumented), false, false);
    assert_eq!(outcomes(&tree, Guarantees::AsDocumented), ["below below/again".to_owned()].into());
}

/// Makes random changes, of which many fail, and releases what loses its last name.
#[test]
fn the_index_agrees_with_the_tree_and_only_unreachable_nodes_are_freed() {
    let mut state = 1_u64;
    let mut random = |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % bound
    };
    let mut freed = 0;
    for guarantees in [None, Some(Guarantees::AsDocumented), Some(Guarantees::Ext4)].repeat(20) {
        let mut tree = Tree::default();
        let mut nodes = vec![TOP];
        for _ in 0..300 {
            let [node, one, other] = [(); 3].map(|()| nodes[random(nodes.len())]);
            let [old, new] = [one, other].map(|folder| (folder, OsString::from(["a", "b"][random(2)])));
            match random(8) {
                0 | 1 => nodes.extend(tree.apply(&Naming::Create(new, 0 < random(3))).unwrap_or_default()),
                2 => _ = tree.apply(&Naming::Link(node, new)),
                3 => _ = tree.apply(&Naming::Rename(old, new, Rename::Replace)),
                4 => tree.sync(node, guarantees, false, false),
                _ => _ = tree.apply(&Naming::Remove(old, 0 < random(2))),
            }
            for nameless in Vec::from_iter(nodes.extract_if(1.., |node| tree.links(*node) == 0)) {
                tree.release(nameless);
            }
            let mut rebuilt = tree.clone();
            rebuilt.rebuild_index();
            assert_eq!(rebuilt.index, tree.index);
            let used = rebuilt.used();
            for node in tree.take_freed() {
                assert!(!used.contains(&node) && !tree.is_folder(node));
                freed += 1;
            }
            assert!(tree.released.iter().all(|node| !tree.index.of(*node).is_empty()));
        }
    }
    assert!(100 < freed, "{freed}");
}

#[test]
fn a_durable_file_does_not_vanish_with_the_new_folder_that_it_was_moved_to() {
    let mut tree = Tree::default();
    let old = create(&mut tree, TOP, "old", true);
    create(&mut tree, old, "file", false);
    tree.sync(old, None, false, false);
    let new = create(&mut tree, TOP, "new", true);
    tree.apply(&Naming::Rename((old, "file".into()), (new, "file".into()), Rename::Replace))
        .expect("it is there");
    for guarantees in [None, Some(Guarantees::AsDocumented), Some(Guarantees::Ext4)] {
        assert_eq!(
            Vec::from_iter(outcomes(&tree, guarantees)),
            ["new new/file old", "new old old/file", "old old/file"]
        );
    }
}
