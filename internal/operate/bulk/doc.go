// Package bulk changes the versions of many objects: it brings back deleted objects, returns objects to an earlier time,
// and deletes versions permanently. The command line and the console use it.
//
// A [Runner] reads a listing of versions, and gives each object to a [Task]. The task decides on the object's changes,
// and passes each [Change] to the runner's Apply function. That function can authorize the change, perform it, or only
// count it. The task is the same in each case, so a preview and the real run make the same decisions.
//
// Memory use does not depend on the number of objects. An interrupted run can be repeated, and a run that has reached its
// limit reports the key after which the next run starts.
//
// A run has a goroutine for each object in progress, and waits for all of them. Its only lock guards the totals.
package bulk
