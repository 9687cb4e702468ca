//! How messages of several styles are shown.

use proptest::prelude::*;
use raft_types::Term;

use super::*;

/// A value with this `Debug` text.
struct Text(String);

impl Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A message from n1 to n2.
fn message(kind: &'static str, value: impl Any + Debug) -> TypedMessage {
    let ends = [1, 2].map(|number| NodeId::new(number).unwrap());
    TypedMessage::new(value, ends, Description { kind, term: Term(1), promise: Promise::None }, true)
}

fn rendered(kind: &'static str, text: &str) -> String {
    message(kind, Text(text.to_owned())).render(&|_| None)
}

#[test]
fn only_commands_are_replaced_by_their_words() {
    let value = (vec![Some(vec![7; 16]), None], vec![8; 16], vec![7, 7], "[7");
    let command = |bytes: &[u8]| (bytes[0] == 7).then(|| "put x=1".to_owned());
    let expected = format!(r#"([Some("put x=1"), None], {:?}, [7, 7], "[7")"#, [8; 16]);
    assert_eq!(message("AppendEntries", value).render(&command), expected);
}

#[test]
fn wrappers_and_the_ends_are_left_out() {
    for text in [
        "Message { from: 1, to: 2, term: 1, body: RequestVote { last_term: 0, last_index: 0 } }",
        "Request(Vote(VoteArgs { term: Term(1), candidate_id: NodeId(1), last_term: Term(0), last_index: LogIndex(0) }))",
        "Envelope { src: n1, dst: n2, rpc: RequestVote(RequestVoteRPC { last_term: 0, term: 1, last_index: 0 }) }",
    ] {
        assert_eq!(rendered("RequestVote", text), "RequestVote t1 last_term 0 last_index 0", "{text}");
    }
}

#[test]
fn what_tells_messages_apart_stays() {
    for (text, expected) in [
        ("Rejected(Progress { index: 3 })", "Rejected Progress index 3"),
        ("Message { term: 2, body: Heartbeat }", "Heartbeat t2"),
        ("Append { matched: Err(3), hint: None, next: Some(4) }", "matched Err(3) hint none next 4"),
        ("Append { from: 2, to: 7 }", "from 2 to 7"),
        ("Append(3, true)", "3 true"),
        ("Append { entries: [Entry { term: 1, what: Remove(3) }] }", "entries [{term 1 what Remove(3)}]"),
        (
            "Append { old: {1, 2}, next: {1: (2, 3)}, last: Mark { at: 1 } }",
            "old {1, 2} next {1: (2, 3)} last Mark{at 1}",
        ),
        (r#"Append { data: b"a\", }", sign: '"' }"#, r#"data b"a\", }" sign '"'"#),
    ] {
        assert_eq!(rendered("AppendEntries", text), format!("AppendEntries {expected}"));
    }
}

#[test]
fn a_wrong_guess_does_not_hide_the_real_kind() {
    assert_eq!(rendered("RequestVoteReply", "RequestVote { term: 2 }"), "RequestVoteReply RequestVote t2");
}

#[test]
fn text_that_is_not_understood_stays_as_it_is() {
    let deep = format!("{}1{}", "A(".repeat(100_000), ")".repeat(100_000));
    for text in
        ["", "vote for 3", "Vote { term: 1, .. }", "Vote { why: \"open }", "[1, 2]", "Vote(1) x", &deep]
    {
        assert_eq!(rendered("RequestVote", text), text);
    }
}

#[test]
fn a_comparison_sees_every_field_under_a_name_of_its_own() {
    let fields = message("Other", Text("Outer { from: 1, term: 1, body: Inner { term: 2 } }".to_owned()))
        .fields(&|_| None);
    let fields = Vec::from_iter(fields.unwrap().iter().map(|(name, value)| format!("{name}={value}")));
    assert_eq!(fields, ["variant=Outer Inner", "from=1", "term=1", "term.2=2"]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(0), ..ProptestConfig::with_cases(2_000) })]

    #[test]
    fn any_text_is_shown_by_its_kind_or_as_it_is(text in r#"(Vote|body|term|1|é|: |, | \{ | \}|[(){}\[\]"'\\ ]){0,12}"#) {
        let line = rendered("Kind", &text);
        prop_assert!(line == text || line.starts_with("Kind"), "{line}");
    }

    #[test]
    fn a_command_is_found_in_a_list_and_in_bytes(sent in prop::collection::vec(any::<u8>(), 16..40)) {
        let command = |bytes: &[u8]| (bytes == sent).then(|| "put".to_owned());
        let value = (bytes::Bytes::from(sent.clone()), sent.clone());
        prop_assert_eq!(message("AppendEntries", value).render(&command), r#"("put", "put")"#);
    }

    #[test]
    fn a_string_in_a_message_stays_whole(content in any::<String>()) {
        prop_assert_eq!(rendered("Vote", &format!("Vote {{ why: {content:?} }}")), format!("Vote why {content:?}"));
    }
}
