// Package fssim is a deterministic simulator for the file system. It runs several [mount.Machine]
// values against a simulated object store, injects faults, and compares the result of every call
// with package fsmodel. The seed decides everything, so a failing run can be repeated.
//
// A run has these phases:
//
//  1. Workers on two to four hosts make random calls while hosts crash and pause, requests are lost
//     or delayed, and the store fills up. Some runs take a backup meanwhile, and some take, read and
//     remove snapshots.
//  2. The faults stop, and every call must finish.
//  3. One host is killed while it holds leases. Another host must be able to continue within one TTL plus the time to
//     replay the dead host's journal.
//  4. A new mount reads the whole tree, and then deletes it. Each snapshot must still equal the model
//     at the time of its freeze, and is then removed. No block or page may remain.
//  5. The backup is restored into an empty store, and must equal the model at the time of the freeze.
//  6. Some runs expose a new file system to one disturbance, which must not end a session or block another host. The
//     disturbance is a silent, dead or slow mount during a snapshot, an exhausted quota, or a coded store that is
//     freeing space.
//
// The checks rest on three rules:
//
//   - A call that modifies the file system takes effect in the attempt that succeeds. The call is applied to the model
//     at that instant, and must succeed there too.
//   - Any other result must match a state of the model in the call's window. The window ends when the call returns. It
//     starts when the call begins, or earlier by the staleness that the guarantees allow for a cache.
//   - When the store shows that a session has ended, the changes in its uncommitted slots are removed from the model.
//     All other changes must still succeed without the removed changes, and a removed change must not have been covered
//     by a successful Sync.
//
// On a full store, an unlink may be committed before earlier changes. That unlink must succeed without those changes,
// and every file that was not deleted must still have a name. Readers may see the resulting tree, as the tests in
// overtake_test.go of package mount show.
//
// Workers are coroutines, and only one of them runs at a time. There are no locks.
package fssim
