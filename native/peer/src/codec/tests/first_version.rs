//! Requests as nodes of the first version get them.

use super::*;
use openlake_drive::Shows;

#[test]
fn an_older_node_is_asked_to_scan_what_it_cannot_list() {
    let (bucket, space, limit) = (7, Space::Object, 5);
    for (version, shows) in [(1, Shows::Objects), (1, Shows::Markers), (3, Shows::Markers)] {
        let [prefix, delimiter, from] = ["a/", "/", "a/b"].map(Bytes::from);
        let list = Request::List {
            bucket,
            space,
            prefix: prefix.clone(),
            delimiter,
            from: from.clone(),
            limit,
            shows,
        };
        let (mut head, mut bulk) = (Vec::new(), Vec::new());
        list.encode(&mut Writer::new(&mut head, &mut bulk).speaking(version));
        let scan = Request::Scan {
            bucket,
            space,
            prefix,
            from,
            limit,
        };
        assert_eq!(decode_all::<Request>(&head, Bytes::new()), Ok(scan));
    }
}

#[test]
fn a_node_of_the_first_version_is_asked_nothing_that_it_does_not_know() {
    let (mut head, mut bulk) = (Vec::new(), Vec::new());
    Request::Usage { from: 0, limit: 5 }.encode(&mut Writer::new(&mut head, &mut bulk).speaking(1));
    let after = Some((u64::MAX, Space::Part));
    assert_eq!(decode_all::<Request>(&head, Bytes::new()), Ok(Request::NextSpace { after }));
}
