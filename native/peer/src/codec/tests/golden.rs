//! Bytes that pin the format of messages.

use super::*;

/// These bytes are the format of version 7: a change of them is a change of the version.
#[test]
fn golden_bytes() {
    let ballot = Ballot {
        clock: 0x0102,
        node: 3,
        boot: 4,
    };
    let key = Key {
        bucket: 5,
        space: Space::Upload,
        name: Bytes::from_static(b"ab"),
    };
    let prepare = Request::Prepare { key, ballot };
    let expected = [
        5, 5, 0, 0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, b'a', b'b', 2, 1, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 4, 0, 0, 0,
    ];
    assert_eq!(written(&prepare).0, expected);

    let refuse = Answer::Refuse {
        min_ballot: ballot,
        committed: None,
        backfilling: None,
    };
    assert_eq!(written(&refuse).0, [6, 2, 1, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 4, 0, 0, 0, 0, 0]);

    let barrier = Request::Barrier { min_ballot: ballot };
    assert_eq!(written(&barrier).0, [10, 2, 1, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 4, 0, 0, 0]);

    let envelope = RequestEnvelope {
        slot: SlotId { set: 1, slot: 2 },
        epoch: 3,
        generation: 4,
        fence: Some(Fence {
            bucket: 5,
            revision: ballot,
            signer: None,
        }),
        route: Route::default(),
        deadline_ms: 6,
        clock: 7,
    };
    let mut expected = vec![1, 0, 0, 0, 2, 3, 0, 0, 0, 4, 0, 0, 0, 1, 5, 0, 0, 0, 0, 0, 0, 0];
    expected.extend([2, 1, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 4, 0, 0, 0]);
    expected.extend([6, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0]);
    assert_eq!(written(&envelope).0, expected);

    let route = Route {
        epoch: 8,
        seal: 9,
        cache: None,
    };
    expected[13] |= 0x80;
    expected.splice(38..38, [8, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0]);
    assert_eq!(written(&RequestEnvelope { route, ..envelope }).0, expected);

    let touched = NodeRequest::Touched {
        bucket: 9,
        revision: ballot,
        name: "b".to_owned(),
    };
    assert_eq!(
        written(&touched).0,
        [
            1, 9, 0, 0, 0, 0, 0, 0, 0, 2, 1, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 4, 0, 0, 0, 1, 0, 0, 0, b'b'
        ]
    );

    // Nodes recognize a blank drive only by this text.
    let mut expected = vec![14, 45, 0, 0, 0];
    expected.extend(b"the drive is blank and waits for its adoption");
    assert_eq!(written(&Answer::Blank).0, expected);
}
