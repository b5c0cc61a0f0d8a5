//! The moves of a layout and the options of rebalancing, in the data plane's types. An error names the field and its value.

use crate::config::layout::LayoutConfig;
use napi_derive::napi;
use openlake_drive::{MAX_MOVES, Move, Placement, Placements};
use openlake_object::RebalanceOptions;

/// The pace of rebalancing.
#[napi(object)]
pub struct RebalanceConfig {
    pub paused: bool,
    /// For the whole cluster. Absent: limited only by the latency of clients.
    pub rate_bytes_per_second: Option<f64>,
}

/// The options of rebalancing.
pub fn plan_rebalance(config: Option<&RebalanceConfig>) -> Result<RebalanceOptions, String> {
    let rate_bytes_per_second = match config.and_then(|config| config.rate_bytes_per_second) {
        None => None,
        Some(rate) if rate >= 1.0 => Some(rate as u64),
        Some(rate) => return Err(format!("rebalance.rateBytesPerSecond = {rate}: expected at least 1")),
    };
    Ok(RebalanceOptions {
        paused: config.is_some_and(|config| config.paused),
        rate_bytes_per_second,
    })
}

/// The placements of a layout.
pub fn plan_placements(layout: &LayoutConfig) -> Result<Placements, String> {
    let (epoch, moves) = (layout.placement_epoch.unwrap_or(0), layout.moves.as_deref().unwrap_or_default());
    if epoch == 0 && moves.is_empty() {
        return Ok(Placements::default());
    }
    if epoch > layout.epoch {
        return Err(format!(
            "layout.placementEpoch = {epoch}: expected at most the epoch {}",
            layout.epoch
        ));
    }
    if moves.len() > MAX_MOVES {
        return Err(format!("layout.moves has {} entries: expected at most {MAX_MOVES}", moves.len()));
    }
    let mut planned: Vec<Move> = Vec::new();
    for (index, config) in moves.iter().enumerate() {
        let previous = planned.last().map_or(0, |previous| previous.epoch);
        if config.epoch <= previous || config.epoch > epoch {
            return Err(format!(
                "layout.moves[{index}].epoch = {}: expected more than {previous} and at most the placement epoch {epoch}",
                config.epoch
            ));
        }
        planned.push(Move {
            epoch: config.epoch,
            from: placement(&format!("layout.moves[{index}].weights"), layout, &config.weights)?,
        });
    }
    let weights: Vec<u32> = layout.sets.iter().map(|set| set.weight).collect();
    Ok(Placements {
        epoch,
        moves: planned,
        last: placement("layout.sets.weight", layout, &weights)?,
    })
}

fn placement(field: &str, layout: &LayoutConfig, weights: &[u32]) -> Result<Placement, String> {
    let sets = layout.sets.len();
    if weights.len() != sets || weights.iter().all(|weight| *weight == 0) {
        return Err(format!(
            "{field} = {weights:?}: expected {sets} weights, at least one of them above 0"
        ));
    }
    let pairs = layout.sets.iter().zip(weights).map(|(set, weight)| (set.id, *weight));
    let mut weighted: Vec<(u32, u32)> = pairs.filter(|(_, weight)| *weight > 0).collect();
    weighted.sort_unstable();
    Ok(Placement(weighted))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::layout::{MoveConfig, SetConfig};

    /// At epoch 9, with the sets 7, 2 and 4.
    fn planned(placement_epoch: Option<u32>, moves: &[(u32, &[u32])]) -> Result<Placements, String> {
        let set = |(id, weight)| SetConfig {
            id,
            data: 2,
            parity: 2,
            write_quorum: None,
            weight,
            slots: Vec::new(),
        };
        let moves = moves.iter().map(|(epoch, weights)| MoveConfig {
            epoch: *epoch,
            weights: weights.to_vec(),
        });
        plan_placements(&LayoutConfig {
            epoch: 9,
            hash: String::new(),
            write_offs: Vec::new(),
            placement_epoch,
            moves: Some(moves.collect()),
            sets: [(7, 50), (2, 100), (4, 0)].map(set).into(),
            nodes: Vec::new(),
        })
    }

    #[test]
    fn placements_name_the_sets_with_a_weight_by_ascending_id() {
        assert_eq!(planned(None, &[]), Ok(Placements::default()));
        let from = Placement(vec![(2, 100)]);
        let growth = Placements {
            epoch: 8,
            moves: vec![Move { epoch: 8, from }],
            last: Placement(vec![(2, 100), (7, 50)]),
        };
        assert_eq!(planned(Some(8), &[(8, &[0, 100, 0])]), Ok(growth));
    }

    #[test]
    fn inconsistent_moves_are_refused_by_field() {
        let weights: &[u32] = &[0, 100, 0];
        for (result, expected) in [
            (planned(Some(10), &[]), "layout.placementEpoch = 10"),
            (planned(None, &[(3, weights)]), "layout.moves[0].epoch = 3"),
            (planned(Some(8), &[(8, weights), (8, weights)]), "layout.moves[1].epoch = 8"),
            (
                planned(Some(8), &[(8, &[100])]),
                "layout.moves[0].weights = [100]: expected 3 weights",
            ),
            (planned(Some(8), &[(8, &[0, 0, 0])]), "layout.moves[0].weights = [0, 0, 0]"),
            (planned(Some(8), &[1, 2, 3, 4, 5].map(|epoch| (epoch, weights))), "has 5 entries"),
        ] {
            assert!(result.as_ref().is_err_and(|error| error.contains(expected)), "{result:?}");
        }
    }

    #[test]
    fn a_rate_that_would_stop_rebalancing_is_refused() {
        let rate = |rate| {
            let config = RebalanceConfig {
                paused: false,
                rate_bytes_per_second: Some(rate),
            };
            plan_rebalance(Some(&config)).map(|options| options.rate_bytes_per_second)
        };
        assert_eq!(rate(1024.0), Ok(Some(1024)));
        assert!(rate(0.5).is_err() && rate(f64::NAN).is_err());
    }
}
