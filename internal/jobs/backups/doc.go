// Package backups runs the backups of a cluster, both those of schedules and the [Manual] ones. Package backupplan defines
// their settings and their state.
//
// A run first opens its repository. It creates a new repository only if the cluster does not expect an existing
// repository at that location; see [backupplan.Known]. The round that follows has these steps. In step 4, a manual run
// only does the comparison.
//
//  1. Add an incremental backup to the repository, and extend the object locks of all files that the backup needs.
//  2. Verify the next share of the repository, check that all other files exist, and mark the missing and damaged files.
//  3. If the new backup needs a damaged file, add another backup, which stores that file's content again.
//  4. Compare the backups with the inventory in the memo, remove the expired backups that no reader has leased, and delete the files that no
//     backup needs.
//
// Only a failure to add the backup fails the round. Any later failure is only saved in the job's memo. A failed round
// is repeated, and each repetition adds a backup, which would fill the retention with backups that are seconds apart.
// If the store is full, step 1 removes the unfinished backups of earlier runs, and tries once more.
// Step 4 also runs after a failure, so that a shorter retention can free a full destination. It removes no finished
// backup until steps 2 and 3 have succeeded for the newest backup.
//
// The job's lock only avoids duplicate work. The repository has no lock, and stays valid if a node is killed at any step or
// continues after it has lost the job; see [repo.Expired] and the comment of package repo.
//
// The round of a schedule starts one goroutine, which reports progress and ends with the round. The package has no locks.
package backups
