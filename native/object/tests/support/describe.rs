//! Requests and answers in short, for the log of a world.

use openlake_drive::{Answer, KeyState, Request, Space, StagePart};

pub fn describe_request(request: &Request) -> String {
    let key = match request {
        Request::Accept { key, .. } | Request::Prepare { key, .. } | Request::MarkCommitted { key, .. } | Request::Read { key, .. } => key,
        _ => return describe_other(request),
    };
    match key.space {
        // A noncurrent version is identified by the end of its id.
        Space::Version => format!("{:02x?} {}", &key.name[key.name.len() - 10..], describe_other(request)),
        _ => describe_other(request),
    }
}

fn describe_other(request: &Request) -> String {
    match request {
        Request::Accept { record, .. } => {
            format!(
                "publish {} id {:02x} origin {} base {:?}",
                record.ballot,
                record.write_id.0[0],
                record.origin,
                record.base.map(|b| b.to_string())
            )
        }
        Request::Prepare { ballot, .. } => format!("prepare {ballot}"),
        Request::MarkCommitted { ballot, .. } => format!("committed {ballot}"),
        Request::Drop { ballot, .. } => format!("drop {ballot}"),
        Request::Read { .. } => "read".to_owned(),
        Request::Blocks { write_id, .. } => format!("blocks of {:02x}", write_id.0[0]),
        Request::Stage(StagePart { write_id, .. }) => format!("stage {:02x}", write_id.0[0]),
        Request::Unstage { write_id } => format!("unstage {:02x}", write_id.0[0]),
        Request::Scan { .. } => "scan".to_owned(),
        Request::List { .. } => "list".to_owned(),
        other => format!("{other:?}"),
    }
}

pub fn describe_answer(answer: &Answer) -> String {
    let state = |state: &KeyState| {
        let records: Vec<String> = state
            .records
            .iter()
            .map(|head| format!("{} id {:02x}", head.ballot, head.write_id.0[0]))
            .collect();
        format!(
            "[{}] committed {:?} floor {}",
            records.join(", "),
            state.committed.map(|b| b.to_string()),
            state.min_ballot
        )
    };
    match answer {
        Answer::State { state: known, .. } => state(known),
        Answer::Promise(known) => format!("promise {}", state(known)),
        Answer::Refuse { min_ballot, committed, .. } => {
            format!("REFUSE floor {min_ballot} committed {:?}", committed.map(|b| b.to_string()))
        }
        Answer::Ack => "ack".to_owned(),
        Answer::NotStaged => "not staged".to_owned(),
        Answer::ResolveFirst => "settle first".to_owned(),
        Answer::Gone => "gone".to_owned(),
        _ => "...".to_owned(),
    }
}
