// Package explorer searches for bugs in whole servers. It uses a seed to generate a cluster and a "life", which is a
// sequence of client requests, operator commands and hardware faults. The servers are the real ones, and run in
// simulated time on simulated disks. The checks use only the results that clients and commands have reported.
//
// A life has these phases:
//
//  1. Set up one to five machines, buckets and a file system, and fill them.
//  2. Run the steps. Each step is one action, such as a power cut or a backup, during which clients send requests.
//  3. End the faults, replace lost hardware, and follow foci doctor until the health is ok.
//  4. Read everything, compare the mirrors, and restore the backups.
//  5. Delete everything, and wait for the space to return.
//
// A violation is named after its check:
//
//   - history, content, listing, files, versioning, lock: a client has seen something that the model forbids.
//   - access, quota, refusal: a request was accepted although it had to be refused, or the reverse.
//   - creation: a bucket has settings or a redundancy that no single request has asked for, or a name is unusable.
//   - availability, backup: a request or a backup has failed although the cluster had its quorums.
//   - restore, mirror: a copy has a state that the original never had.
//   - verdict, words: the console is green during a lasting failure, or an ordinary text uses an internal word.
//   - setup, stop, recovery, lifecycle, space: an operation has not finished.
//   - crash, hang: the process has panicked, or its clock has stopped.
//
// The explorer destroys data only if foci status has just promised to tolerate that loss. Faults that keep the data, such
// as power cuts and partitions, have no limit.
//
// The files have these jobs:
//
//   - explorer, runner: select seeds, run each life in a child process, and shorten a failed life.
//   - plan, life, ending, remedy: draw a life, run its steps, and end it.
//   - faults, copies, operator, churn, access, jobs, backups: the actions.
//   - traffic, s3, files: the clients.
//   - locks: the requests and the action that concern object lock.
//   - spec, creators, browser: the specification of a bucket, and the front ends that create buckets.
//   - creation: a table of scripted lives, which kill every kind of creation at every step.
//   - model, defaults, status, presentation: what the clients and the operator may see, and when requests must succeed.
//   - site, machine, mounts, disk: the simulated hardware.
//
// To add a feature, write an action and list it in plan_test.go. Record each request in the model, and put a check that
// needs a healthy cluster into life.finalChecks. Changing the lists changes the life that each seed generates.
//
// One goroutine runs the steps, and owns the sites and machines. The clients run in goroutines that end with their step.
// No lock is held together with another lock.
package explorer
