// Package listing lists the keys of a bucket by merging the pages of its backends.
//
// A [Walk] is one listing. The caller does the following, in order:
//
//  1. Call [New], and then [Walk.Next] until the [Step] is Done.
//  2. For an Ask step, run the machine from [Walk.Fetch], and call [Fetch.Result].
//  3. For a Read step, read each key from a quorum and call [Walk.Found]. These are the keys on
//     which the owners disagree.
//  4. For an Items step, return the items to the user.
//
// A page needs responses from a quorum of the in-sync owners of every token range, all under one layout. The page
// reflects every write that completed before the page was requested, because the write's quorum and the page's quorum
// share an owner.
//
// A backend may omit long runs of tombstones. A quorum is then not enough. Suppose that owner A has an
// unacknowledged remove, B has missed the put, and C has the put. Neither A nor B returns the key, but
// a later read from B and C finds the object. A page with omitted tombstones therefore needs all owners.
// C then returns the key, and the read of that key decides the outcome of the remove.
//
// With a delimiter, a backend returns one key for each common prefix. This "representative" is the first key under the
// prefix that the backend does not know to be removed. A representative alone does not prove that the prefix exists.
// Another backend may have a newer record that removes the representative, and the first backend may have skipped live
// keys after the representative. A Walk therefore returns a prefix only after a quorum has confirmed that a
// representative exists. Either the quorum's replica states are equal, or a read has found the key. If all
// representatives turn out to be removed, the Walk lists the keys under the prefix, starting at the first
// representative.
//
// The package has no goroutines or locks.
package listing
