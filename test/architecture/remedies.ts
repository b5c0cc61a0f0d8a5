/**
 * The tests that carry out the remedies of docs/operating/troubleshooting.md, by the anchor of the section, which alerts link to. A case is
 * labeled with its reason or metric in code marks, if it has one. Other labels are free, and `text` stands for a whole section. A proof is
 * a file and words of a test's name in it, or says what no test has done.
 */

type Proof = readonly [file: string, name: string] | { readonly neverRun: string };

const plan = (name: string): Proof => ['test/operator/plan/remedies.test.ts', name];
const operator = (name: string): Proof => ['test/operator/main/operator.test.ts', name];
const protection = (name: string): Proof => ['test/kube/protection.test.ts', name];
const move = (name: string): Proof => ['native/simulation/tests/rebalancing.rs', name];
const abort = (name: string): Proof => ['native/http/tests/server/aborts.rs', name];
const loss = (name: string): Proof => ['native/simulation/tests/rebalancing/unrecoverable.rs', name];

const nodeReturns: Proof = ['test/kube/whole-path.test.ts', 'after its return it is Healthy'];
const driveReplaced: Proof = ['test/drive/lacking-drives.test.ts', 'a disk that fails is replaced while its node runs'];
const driveReturns: Proof = ['test/drive/lacking-drives.test.ts', 'drives that were busy or unavailable when their node started join'];
const healingEnds: Proof = ['test/faults/healing.test.ts', 'a drive that was wiped is taken as a replacement and filled'];
const damageHealed: Proof = ['test/faults/healing.test.ts', 'bytes that change under a running node are found by reads'];
const quorumReturns: Proof = ['test/cluster/availability/health.test.ts', 'the state of a set is what clients get'];
const spaceFreed: Proof = ['test/cluster/storage/full-store.test.ts', 'deleting all versions frees the space'];
const writtenOff: Proof = ['test/kube/membership/write-off.test.ts', 'a lost set is written off'];
const podCorrected: Proof = ['test/kube/odd-orders.test.ts', 'an image that cannot be pulled'];
const secretCorrected: Proof = ['test/kube/odd-orders.test.ts', 'then a wrong Secret: status names it, and recovers once it is fixed'];
const slowLog: Proof = ['native/http/tests/server/slow.rs', 'a_slow_request_is_logged_with_its_latency_breakdown'];
const linkResumes: Proof = ['test/console/links.test.ts', 'and arrive once the cause is gone'];
const lost = (name: string): Proof => ['test/linked/loss-cases.ts', name];
const keyFault = (name: string): Proof => ['test/linked/key-cases.ts', name];
const memoryRaised: Proof = { neverRun: 'raising io.memory under a load that exhausts it' };

export const REMEDIES: Readonly<Record<string, Readonly<Record<string, readonly Proof[]>>>> = {
  'an-erasure-set-has-lost-write-quorum': { text: [quorumReturns, writtenOff] },
  'objects-are-at-risk': {
    drains: [['test/kube/guard.test.ts', 'while a node is down no other may be drained']],
    'returning drive': [driveReturns],
    healing: [healingEnds],
  },
  'an-erasure-set-is-degraded': { text: [nodeReturns, driveReplaced, spaceFreed] },
  'erasure-set-health-is-unknown': {
    'blocked admin port': [{ neverRun: 'opening an admin port that a firewall blocks' }],
    partition: [['test/faults/partition.test.ts', 'with the cluster partitioned in half']],
  },
  'a-node-is-down': {
    '`NodeNotReady`': [
      ['test/nodes/outage.test.ts', 'a machine loses its power, and has it back'],
      ['test/kube/membership/replace-node.test.ts', 'a node that is lost for good is replaced'],
    ],
    '`NoPod`': [['test/nodes/mistakes.test.ts', 'a namespace whose security level forbids storage pods']],
    '`PodNotRunning`, `PodFailed`': [podCorrected, ['test/nodes/mistakes.test.ts', 'a user who may not read the drives']],
    '`PodNotRunning` (OOM score)': [['test/operator/desired/desired.test.ts', 'only if the resource sets an OOM score']],
    '`NotReady`': [['test/kube/begin-and-end.test.ts', 'a node that never starts']],
    '`Serving`': [{ neverRun: 'opening an admin port that a firewall blocks, and deleting a pod whose control plane hangs' }],
  },
  'a-node-replacement-is-blocked': {
    '`ReplacementInvalid`': [plan('the entry is corrected'), plan('the entry is removed'), plan('the node is prepared')],
    '`NoEligibleSpare`': [plan('a spare is added'), plan('the node is replaced manually')],
    '`ReplacementUnsafe`': [plan('other members return'), plan('all that are lost are powered off and replaced')],
    '`TooManyNodesDown`': [plan('the nodes return'), plan('the nodes are replaced manually')],
    '`ReplacementStalled`': [plan('the new node is repaired'), plan('another node replaces it')],
  },
  'a-drive-failed': {
    'wrong drive': [
      ['test/faults/wrong-drives.test.ts', 'all is there when it is back'],
      ['test/drive/written-over.test.ts', 'is refused with the command that brings it back'],
    ],
    'failing drive': [driveReplaced, { neverRun: 'reading the SMART data of a real drive' }],
    'hung drive': [['native/simulation/tests/hung_drives.rs', 'a_drive_that_hangs_costs_little']],
  },
  'drives-are-full': {
    text: [
      spaceFreed,
      ['test/cluster/storage/reclaimed-space.test.ts', 'accepts new ones soon after deletes'],
      move('ends_once_a_pool_is_added'),
    ],
  },
  'a-pool-change-is-blocked': {
    '`InsufficientCapacity`': [plan('space is freed'), plan('a pool is added'), plan('decommission is unset')],
    '`LastPool`': [plan('a pool is added'), plan('decommission is unset')],
    '`NodesNotEligible`': [plan('more nodes are provided')],
    '`LayoutImpossible`': [plan('the pool is corrected'), plan('the pool is removed from the spec')],
  },
  'rebalancing-is-stalled': {
    '`WaitingForNodes`': [plan('the node returns')],
    '`TargetFull`': [move('ends_once_a_pool_is_added'), move('a_move_to_a_full_target_ends_once_objects_are_deleted')],
    '`TargetDegraded`': [move('a_move_waits_while_its_target_lacks_a_slot'), move('a_move_waits_while_its_source_has_no_write_quorum')],
    '`Stuck`': [loss('a_stuck_move_ends_once_all_drives_answer_or_the_version_is_deleted')],
  },
  'a-linked-bucket-lags': {
    '`Unavailable`': [linkResumes],
    '`Syncing`': [{ neverRun: 'raising the bandwidth to a remote' }],
  },
  'a-remote-is-unavailable': { text: [linkResumes] },
  'a-link-is-blocked': {
    '`Denied`': [linkResumes],
    '`Degraded`': [['native/simulation/tests/linked_buckets/lost_remote.rs', 'an_idle_backup_notices_that_its_bucket_is_gone']],
    '`Suspended` (changed endpoint)': [['test/linked/integrity.test.ts', 'a changed endpoint is accepted']],
    '`Suspended`': [linkResumes],
    '`Stuck` (newer remote object)': [
      lost('a new link overwrites a newer remote object only with --force'),
      lost('is kept by sync --force'),
    ],
    '`Stuck`': [['test/console/links.test.ts', 'the link recovers once it is deleted'], keyFault('deleting them ends the fault')],
  },
  'a-linked-bucket-differs-from-its-remote': {
    'loss at the remote': [
      lost('verify --repair restores the remote'),
      lost('the commands in its messages repair it'),
      lost('a read-only link holds an import too'),
    ],
    'intended change': [lost('sync --force accepts what a held import found')],
    expiration: [['test/linked/guard-cases.ts', 'until the command in its status confirms that']],
    'unrepairable objects': [lost('can be restored there or deleted')],
    'unlisted keys': [lost('until the object with the name of their folder is gone')],
  },
  'keys-cannot-be-read-from-a-remote': {
    text: [keyFault('until it is restored or written again'), keyFault('until it is readable again')],
  },
  'a-link-is-not-verified': { text: [lost('verify names what a backup lacks')] },
  'healing-is-stalled': {
    'missing sources': [['native/simulation/tests/unrecoverable.rs', 'a_backfill_waits_for_other_drives_and_ends_when_they_return']],
    'queued backfill': [['native/simulation/tests/replaced_at_once.rs', 'are_filled_one_after_the_other']],
    'full list': [['native/drive/src/tests/unrecoverable.rs', 'takes_more_once_keys_are_forgotten']],
    '`openlake_heal_failures_total`': [{ neverRun: "finding the cause of failures in a node's log" }],
  },
  'objects-are-unrecoverable': {
    text: [loss('a_version_with_too_few_shards_blocks_no_request'), loss('lists_more_objects_than_one_record_holds')],
  },
  'a-certificate-is-expiring': {
    text: [
      ['test/cluster/encryption/peer-tls.test.ts', 'an expired certificate is refused until it is renewed'],
      ['test/kube/tls/s3-tls.test.ts', 'all nodes present a renewed certificate'],
    ],
  },
  'clock-skew': { text: [['native/simulation/tests/hot_key.rs', 'writes_again_when_its_clock_is_right']] },
  'a-member-is-slow': {
    '`SlowNode`': [{ neverRun: 'raising the CPU request of a starved node' }],
    '`SlowLink`': [{ neverRun: 'repairing a real network link that is slow' }],
    '`SlowDrive`': [driveReplaced],
  },
  'requests-are-slow': {
    '`storage_ms`': [slowLog],
    '`memory_ms`': [slowLog, memoryRaised],
    '`receiving_ms`': [slowLog],
    '`openlake_hedged_reads_total`': [['native/object/tests/lost_slots.rs', 'a_slow_drive_counts_as_hedged_reads']],
    '`openlake_failed_drive_reads_total`': [nodeReturns, driveReplaced],
    '`openlake_damaged_blocks_read_total`': [damageHealed],
    '`openlake_reconstructed_blocks_total`': [['test/cluster/monitoring.test.ts', 'reads reconstruct blocks only on a degraded set']],
    '`openlake_read_repairs_total`': [quorumReturns],
    drive: [{ neverRun: 'finding and replacing a real drive that is slow' }],
    network: [{ neverRun: 'relieving a congested network' }],
    cpu: [{ neverRun: 'raising io.cores on a saturated node' }],
    backfill: [['native/simulation/tests/backfill.rs', 'throttle_a_backfill_which_still_ends']],
  },
  'rdma-falls-back': {
    text: [
      ['test/node/text/transfer-summary.test.ts', 'the main reason comes with its remedy'],
      { neverRun: 'repairing a real RDMA network' },
    ],
  },
  'requests-fail': {
    'lost quorum': [quorumReturns],
    '`503 SlowDown`': [['test/node/engine/queue.process.test.ts', 'answers SlowDown to more'], memoryRaised],
    'key service': [['test/node/kms/key-service.process.test.ts', 'nodes get keys from Vault, and know why they get none']],
    'full drives': [spaceFreed],
  },
  'downloads-break-off': {
    '`client_closed`': [abort('a_client_that_hangs_up_is_told_from_one_that_reads_nothing')],
    '`client_slow`': [abort('a_client_that_hangs_up_is_told_from_one_that_reads_nothing')],
    '`overwritten`': [abort('a_version_that_is_gone_is_no_outage')],
    '`unavailable`': [abort('a_failed_read_is_logged_with_its_error'), nodeReturns, driveReplaced],
    '`memory`': [memoryRaised, { neverRun: 'a download that finds no memory even when it is overdue' }],
    '`internal`': [{ neverRun: 'an object whose data does not match its size' }],
  },
  'reconciliation-is-stalled': {
    '`Invalid`': [plan('Invalid and PoolNotDrained end')],
    '`UnknownField`': [['test/kube/team-changes.test.ts', 'a misspelled selector admits no further namespace']],
    '`FieldsConflict`': [['test/operator/plan/conflicts.test.ts', 'starts no rollout until it is corrected']],
    '`LayoutNotRecovered`': [
      ['test/operator/plan/members/recover-members.test.ts', 'the layout is recovered once the pools are corrected'],
      writtenOff,
    ],
    '`UpgradeRequired`': [['test/operator/main/old-nodes.test.ts', 'the new release starts once it is gone']],
    '`RolloutStuck`': [['test/kube/rollout.test.ts', 'the correction replaces the broken pod first']],
    '`PodCannotReturn`': [protection('a tainted node keeps its pod'), protection('a pod that admission would refuse')],
    '`ProgressDeadlineExceeded`': [['test/operator/plan/progress.test.ts', 'a wait is Stalled at the deadline']],
    '`SecretMissing`': [secretCorrected],
    '`CertificateMissing`': [
      ['test/operator/plan/peer-tls/pass.process.test.ts', 'a new cluster that asks for TLS waits for its Secret'],
      ['test/cluster/encryption/peer-tls.test.ts', 'an expired certificate is refused until it is renewed'],
    ],
    '`ConfigRefused`': [plan('ConfigRefused ends')],
    '`Forbidden`': [operator('until the permission is granted')],
    '`ChildRefused`': [operator('what the API server refuses is Stalled')],
    '`ChildNotOurs`': [operator('an object in the place of a child')],
  },
  'a-bucket-or-user-is-stalled': { text: [['test/kube/team-changes.test.ts', 'a lifecycle rule with a misplaced prefix stops deleting']] },
  'drains-are-not-guarded': { text: [protection('guards that admission refuses')] },
  'the-platform-can-remove-nodes': {
    '`BudgetNotEnforced`': [['test/kube/membership/marked-nodes.test.ts', 'reported until it is acknowledged']],
    '`NodeMarkedForRemoval`': [['test/kube/membership/marked-nodes.test.ts', 'members move in the order of the drains']],
  },
  'the-operator-is-down-or-failing': {
    '`waiting`': [operator('an operator waits for a CRD')],
    '`reconcile failed`': [operator('whichever write fails, the end is the same')],
    'leader election': [operator('an operator leads once it may write its Lease')],
  },
  'a-new-cluster-does-not-become-ready': {
    'no pods': [['test/kube/whole-path.test.ts', 'with four labelled nodes the pods run'], secretCorrected],
    '`DrivesHoldData`': [['test/kube/begin-and-end.test.ts', 'adopts it on request']],
    'missing member': [['test/kube/begin-and-end.test.ts', 'a node that never starts']],
  },
};
