// Package held keeps restored access, rules and jobs switched off until an administrator confirms them.
//
// A backup does not know what was revoked after it was made. A restore therefore never stores a record that grants
// access or deletes data. It stores the content in a *held* record, which has no effect, and [Confirm] moves the
// content to its *place*, the record in which it takes effect. The gateways need no notification, so restored access
// cannot work before the confirmation, even for a moment.
//
// A held record has the key held/KIND/NAME in the reserved bucket, so a backup of an unconfirmed cluster includes it.
// Until the confirmation, the place of some items holds a *stand-in*, a restricted form of the item:
//
//   - A user's record has the flag [account.User.Held], which also suspends the user's named keys, roles and sessions. The
//     usual commands can therefore change or remove all of these before the confirmation.
//   - A user group's record has the flag [account.UserGroup.Held], which leaves only its Deny statements.
//   - A bucket's policy has only its Deny statements.
//
// The item [Takeover] has no held record. It stands for the [job.Trial] of a restored cluster, and switching it on declares
// that the original cluster is gone. Until then, the jobs stay paused.
//
// These invariants hold:
//
//  1. A stand-in is stored before its held record.
//  2. A held record is removed after its item is switched on or revoked, so a confirmation can be repeated.
//  3. A held record is *stale* if the item's place was written later than the held record, or if the item's bucket was
//     removed. A stale record is discarded, so a confirmation never undoes a later change.
//
// The package has no state, goroutines or locks. Every call needs an administrator's session.
package held
