//! The authorization state that a request keeps for the checks during its operation.

use crate::state::ServerState;
use crate::state::bucket_policies::BucketPolicies;
use crate::state::settings::Settings;
use crate::transport::stream::Client;
use openlake_io::Runtime;
use std::cell::Cell;
use std::rc::Rc;

pub(crate) struct Authorization {
    pub client: Client,
    /// Supplies the time, which few policies use.
    pub runtime: Runtime,
    pub settings: Rc<Settings>,
    /// The policies of the request's bucket.
    pub policies: Option<Rc<BucketPolicies>>,
    /// A condition depends on the object's tags or on the request's body, so the operation evaluates the policies again with what it reads.
    pub is_provisional: bool,
    /// A condition has read the client's address.
    pub has_read_address: Cell<bool>,
}

impl Authorization {
    pub(crate) fn new<O>(state: &ServerState<O>, client: Client, policies: Option<Rc<BucketPolicies>>) -> Authorization {
        Authorization {
            client,
            runtime: state.runtime.clone(),
            settings: state.settings(),
            policies,
            is_provisional: false,
            has_read_address: Cell::new(false),
        }
    }
}
