// Package sim is a deterministic simulator of whole clusters. It runs the production state
// machines (core/operation, core/path, core/link and core/object) on a simulated network
// (sim/engine), in simulated processes (sim/simmesh) with simulated disks.
//
// [Run] executes one seed in three steps. Clients first run random operations while faults are injected. Then all
// faults are healed and the remaining work drains. Finally, package check validates the clients' history against the
// documented guarantees, and simmesh validates the guarantees of links. Before those checks, every object must be
// readable through every quorum.
//
// # Faults
//
// Messages are lost, delayed, duplicated and reordered. Connections break or go silent, paths
// are cut in one or both directions, and some nodes are reachable only through relays. Nodes
// shut down or crash during an fsync, and restart. Clocks jump by an hour or start two days
// ahead, and clients forge timestamps.
//
// Token ranges move between backends (core/rangetransfer), several at once, and lost
// directories are refilled. Nodes and clients learn of layout changes late. Some faults target
// the source nodes of a transfer. Unlike production, the simulator also destroys tombstones,
// except in a range that is moving.
//
// # Workloads
//
// From seed [Swaps] on, clients also use compare-and-set (core/paxos) alongside puts, appends and removes. From
// [Fences] on, they use fencing tokens while compaction drops as much history as the rules allow. From [Voids] on, they
// void versions of objects that are changed by compare-and-set. A quarter of these runs script an "ambush", in which an
// object moves between a Paxos promise and the write that it covers.
//
// From seed [Versions] on, versioning is enabled and suspended during the run, and clients
// list, delete, tag and import versions (core/versioning). Replicas drop records as early as
// core/versionset allows, and run anti-entropy. From [Inserts] on, clients also insert versions
// under given IDs, while others delete the oldest versions. From [Copies] on, objects share uploads while
// collectors free them (core/claims). These runs have no links or relays, which makes them
// several times faster.
//
// From seed [Slots] on, a run is one short race between the owner of a file system's journal and two clients that seal
// the journal. The owner writes under guessed versions.
//
// # Changes of groups
//
// Adding [Regroups] to a seed runs the same workload, without links or relays, while the bucket moves
// between sets of one to five groups (core/regroup). Changes are canceled and redirected, and groups die
// and rejoin. Half of the runs from [Swaps] to [Voids]
// script ambushes, in which the groups change between a Paxos promise and its write. The backends' work
// is a model of node/rebalance that pulls each log in one response and saves no checkpoints.
//
// # Erasure coding
//
// From seed [Codes] on, the bucket is converted between replicas and the codes 2+1, 2+2, 3+2, 4+2 and 4+3,
// while token ranges move, groups change or die, and disks are lost. Clients write, read and free chunks
// (core/coded), and change two objects whose records are coded too. Some writers die midway, and some
// produce a wrong shard. Each node runs a model of node/coder, which takes its decisions from core/erasure.
// Adding [Wide] replaces those codes by wide codes from 4+1 to 8+4. Adding [Recodes] converts between random codes in place.
//
// Whenever a write succeeds, a form or the layout changes, or a disk is lost, each acknowledged record must
// survive as many further failures as the bucket tolerates. After the faults end, every replica must reach
// the right form. Chunks have no manifest records in these runs. The runs from seed [Copies] on test when a chunk may be freed.
//
// # Refills
//
// Adding [Refills] to a seed runs the same workload, without links or relays, while crashed nodes often lose their disks.
// After the faults have ended, the disks of two or more groups are replaced in turn, while no client reads.
//
// # Healing
//
// Adding [Heals] to a seed runs the same workload on three to six groups of up to three disks, which only automatic
// healing repairs. The keepers run cluster/healplan on a production layout, which only the production editors change.
// Disks fail, flap, fill up, produce errors or are destroyed, and blank disks arrive. Hosts stop, the power fails, and the
// network splits. The leader changes or pauses, and its reports are outdated. An operator begins maintenance, moves
// ranges, overrules healing, changes the groups, or converts the bucket.
//
// Each decision of the leader is checked against the true state of the hardware. After the faults, some disks stay
// down, and healing must restore the redundancy wherever there is room. Then all hardware returns, and healing must put
// it back into service.
//
// The objects occupy only two tokens of the ring. Moving the rest of the ring is modeled only as a random delay, which
// needs enough working sources. These runs do not cover versions or shared uploads.
//
// # Automatic placement
//
// Adding [Places] to a seed gives a run with healing in which core/placement places the data. The cluster begins with
// one or more hosts, often in zones, and with disks of mixed sizes. The backends of a disk fail, fill up and return
// together, and a single backend may lose its directory. The operator adds hosts and disks, removes disks, changes the
// bucket's redundancy, and switches the placement in both directions. Some clusters begin as manual clusters, half of
// them with a pinned bucket.
//
// After the faults, the placement must become final with full redundancy, and must then stay as it is. These runs do not cover
// limits, index SSDs, several nodes on a machine, or the removal of a node. The planner's own tests check the usable space.
//
// # Forwarding
//
// Adding [Forwards] to a seed runs the same workload with forwarding. Three of the four clients
// send each payload to a forwarder, and the fourth sends it to every replica. Besides the other
// faults, forwarders crash, pause, or lose the client or a replica in the middle of an upload. A
// restart may give a node a release that cannot forward. Payloads are small, so these runs do not
// cover send windows or transfer progress; the tests of core/operation do.
//
// # Mirrors
//
// Adding [Feeds] to a seed runs the same workload, without links or relays, while one client mirrors the bucket
// (core/feed and core/jobwindow). Logs are compacted, the runner pauses or is replaced while it still writes, and the
// destination is down or refuses a key. The lag that the runner reports must be true: if a quorum acknowledged a record
// longer ago than that lag, the destination must have the record. In the end, the destination must equal the source.
//
// # Listings
//
// From seed [Lists] on, clients put, remove and list keys (core/listing), without links or relays. Some removes reach
// one replica while another replica has missed the put. A listing must reflect every write that was acknowledged before
// it began. It is allowed to omit a key with an acknowledged put only if no quorum can read that put afterwards.
//
// # Leftover records
//
// Adding [Reclaims] to a seed with versions or copies lets collectors destroy erasures and remove dead reference
// records without any grace period. Replicas receive some writes again up to three seconds later, and delayed writes
// bring destroyed chunks back. Lock records are simulated in core/objectlock.
//
// # Quotas
//
// Adding [Quotas] to a seed makes each replica find the bucket full for half of the writes. A refused write must never take
// effect, and no write may fail because of the quota once a replica has stored it. These runs keep no counters of usage.
//
// # Reproducibility
//
// The seed determines every event, so a failing run can be replayed. A [Mutant] disables one
// rule of the protocol, and the checks must detect every mutant. With the build tag
// invariants, the state machines also check their own invariants. The package has no
// goroutines and no locks.
package sim
