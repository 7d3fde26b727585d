// Package sums maintains a backend's digest sums (package digest), which replicas compare to
// find differences. There is one tree for each set of groups that stores buckets. Every index
// change is added to the sums. The sums are saved on a clean shutdown, and rebuilt by a scan of
// the index if no saved sums are usable.
//
// Rows and sums change atomically, because the worker that commits rows holds Keeper.gate until
// both are updated. A scan reads the index one id range at a time. It holds the gate only while
// it takes the snapshot for a range; later changes to that range are added as usual. The scan
// therefore neither holds a snapshot for long nor stops writes.
//
// A [Keeper] runs one scan goroutine from Start to Stop. [Sets] runs a goroutine while the sets
// change.
//
// The lock order is the Keeper.gate of set 0, the gates of other sets, then Keeper.mu, which is
// held briefly. If the index fails during a commit, the gates may never be released.
package sums
