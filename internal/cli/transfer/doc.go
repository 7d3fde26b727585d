// Package transfer copies files to, from and within the store. [New] plans a copy. [Copy.Run]
// copies several files at a time, retries transient failures and continues after other failures.
// The package prints nothing; it reports an [Event] for each file.
//
// A key can never write outside the target directory. Keys are validated, and the target is
// opened as an [os.Root], so that symbolic links cannot escape it. A file gets its final name
// only when it is complete.
//
// An upload stores the content type, the modification time and the permission bits as metadata, and a
// download restores the time and the permissions. An empty object whose key ends with a slash is a
// folder marker. The file compare.go explains when a sync skips a file.
//
// The other object commands share two safeguards with copies. A [Guard] honors a bucket policy's Deny for
// everyone, and [ReplaceOptions] protects new content like the object that it replaces.
//
// Run starts Options.Parallel workers and waits for them. Copy.mu is held while onFile runs, and Guard.mu
// while a policy is read. No goroutine holds both locks.
package transfer
