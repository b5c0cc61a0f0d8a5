//! Compares the versions that lifecycle rules leave with a simple model.

use super::*;

/// A version in the model.
#[derive(Clone, Debug)]
struct Kept {
    id: VersionId,
    stored_day: u64,
    /// `None`: a delete marker.
    size: Option<usize>,
    is_tagged: bool,
}

const MODEL_RULES: &str = "rule\nstatus Enabled\nprefix a\ndays 1\n\
                           rule\nstatus Enabled\nprefix \ntag scratch yes\ndays 0\n\
                           rule\nstatus Enabled\nprefix b\nabove 100\nnoncurrent-days 1\n\
                           rule\nstatus Enabled\nprefix \nnoncurrent-days 2\nnewer-noncurrent 1\n\
                           rule\nstatus Enabled\nprefix b\nlone-markers true\n";

/// What stays of an object on this day, by `MODEL_RULES`; `marker`: the newest version expired and got one.
fn left(key: &str, versions: &[Kept], today: u64) -> (bool, Vec<VersionId>) {
    let mut left = Vec::new();
    for (place, version) in versions.iter().enumerate() {
        let goes = match place.checked_sub(1) {
            Some(newer) => {
                let days = today - versions[newer].stored_day;
                days > 2 && newer >= 1 || days > 1 && key.starts_with('b') && version.size.is_some_and(|size| size > 100)
            }
            None => {
                let is_lone_marker = version.size.is_none() && versions.len() == 1;
                is_lone_marker && (key.starts_with('b') || key.starts_with('a') && today - version.stored_day > 1)
            }
        };
        if !goes {
            left.push(version.id);
        }
    }
    let expires = versions.first().is_some_and(|newest| {
        let days = today - newest.stored_day;
        newest.size.is_some() && (key.starts_with('a') && days > 1 || newest.is_tagged && days > 0)
    });
    (expires, left)
}

#[test]
fn what_stays_of_versions_is_what_a_simple_model_says() {
    for seed in 1..=20 {
        println!("seed {seed}");
        run_for(seed, YEAR, async move |runtime| {
            let world = World::new(&runtime, seed, 2, 2, 1);
            let shop = shop(&world, Versioning::Enabled, MODEL_RULES).await;
            let mut objects: Vec<(&str, Vec<Kept>)> = ["a", "a/x", "b", "c"].map(|key| (key, Vec::new())).into();
            let today = || runtime.wall_ms() / DAY.as_millis() as u64;
            for _ in 0..12 {
                for _ in 0..world.random(6) {
                    let (key, versions) = &mut objects[world.random(4) as usize];
                    let stored_day = today();
                    let mut kept = Kept {
                        id: VersionId::Null,
                        stored_day,
                        size: None,
                        is_tagged: false,
                    };
                    if world.random(4) == 0 {
                        shop.delete(key).await;
                        kept.id = shop
                            .versions()
                            .await
                            .iter()
                            .find(|row| row.row.key == key.as_bytes())
                            .expect("marker")
                            .version;
                    } else {
                        let size = [10, 300][world.random(2) as usize];
                        kept.id = shop.put(key, &vec![7; size]).await;
                        kept.size = Some(size);
                        kept.is_tagged = world.random(3) == 0;
                        if kept.is_tagged {
                            let tag = |metadata: &mut Metadata| metadata.set_tags([("scratch", "yes")]);
                            shop.change(key, None, &tag).await.expect("tagged");
                        }
                    }
                    versions.insert(0, kept);
                }
                runtime.sleep(HOUR * world.random(40) as u32).await;
                // Whatever is lost on the way, a pass is repeated until nothing failed.
                let lose = if seed % 2 == 0 { 30 } else { 0 };
                world.faults.set(Faults {
                    lose_request: lose,
                    lose_answer: lose,
                    delay_us: 1000,
                    ..Faults::default()
                });
                let day = today();
                while shop.store.lifecycle.expire("bucket").await.is_ok_and(|expired| expired.failed > 0) {}
                world.faults.set(Faults::default());
                shop.expire().await;
                assert_eq!(today(), day, "the test takes no day for this");
                let listed = shop.versions().await;
                for (key, versions) in &mut objects {
                    let found: Vec<&VersionRow> = listed.iter().filter(|row| row.row.key == key.as_bytes()).collect();
                    // A marker makes the version below it an older one, which may have others go.
                    loop {
                        let (expires, left) = left(key, versions, day);
                        let is_settled = !expires && left.len() == versions.len();
                        versions.retain(|version| left.contains(&version.id));
                        if is_settled {
                            break;
                        }
                        if expires {
                            let marker = Kept {
                                id: found.first().expect("a marker").version,
                                stored_day: day,
                                size: None,
                                is_tagged: false,
                            };
                            versions.insert(0, marker);
                        }
                    }
                    let found: Vec<(VersionId, bool)> = found.iter().map(|row| (row.version, row.is_marker)).collect();
                    let expected = versions.iter().map(|version| (version.id, version.size.is_none()));
                    assert_eq!(found, expected.collect::<Vec<_>>(), "{key} on day {day}");
                }
            }
        });
    }
}
