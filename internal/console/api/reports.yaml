# This file describes the properties of errors, previews and reports. It has the format of resources.yaml.

Error:
  error: The reason for the failure.
Problem:
  code:
    description: The kind of the failure. Programs should test the code instead of the message.
    enum: [
      invalid, unauthorized, forbidden, not_found, method_not_allowed, conflict, risks_not_accepted, version_mismatch,
      too_large, too_many_requests, internal, unavailable]
  message: An explanation for people. Its wording can change.
  field: The field, query parameter or header that caused the failure, such as "lifecycle[0].expire_days".
  risks: The risks of the change, if the code is risks_not_accepted.

Preview:
  action:
    description: The effect that the request would have on the resource.
    enum: [create, change, remove, none]
  differences: The settings that would change.
  risks: The risks of the change. If there are any, the change needs accept_risks.
  warnings: The warnings about the change. They need no consent.
Difference:
  setting: The path of the setting, such as "quota.bytes".
  from: The present value, formatted for people. It never shows a secret.
  to: The new value, formatted for people. It never shows a secret.

Usage:
  bucket: The name of the bucket.
  objects: The number of current objects.
  bytes: The size of one replica of the current objects.
  versions: The number of noncurrent versions and delete markers.
  version_bytes: The size of the noncurrent versions.
  upload_bytes: A lower bound on the size of unfinished uploads, and of chunks that wait for garbage collection.
  chunk_bytes: The size of all stored chunks, including those of versions and uploads.
  stored_bytes: The total size after compression, and before replication or erasure coding. It can be an estimate.
  estimated: Whether the numbers are extrapolated, because some backends are down or are receiving data.
PrefixUsage:
  prefix: The prefix of the bucket names.
  max_retention_days: The longest retention of object lock that a user without the admin right can set, in days, or 0 for no limit.
  used_bytes: The size of the objects and old versions, and a lower bound on the size of the unfinished uploads.
  used_objects: The number of objects and versions.
  used_buckets: The number of buckets and file systems.
  estimated: Whether the numbers are extrapolated, because some backends are down or are receiving data.

MirrorStatus:
  name: The name of the mirror.
  state:
    description: The state of the mirror. The states failing and stuck need attention.
    enum: [running, waiting, failing, stuck, paused]
  reason: The reason for any state except running. A read-only token sees a placeholder.
  through: A time before which every acknowledged change has reached the destination.
  lag_ns: The time since through, in nanoseconds.
  pending: The number of keys that the mirror has read and not yet delivered.
  failing: The number of keys that the destination has refused.
  comparing: Whether the mirror is comparing all keys with the destination.

Diagnosis Status:
  findings: The problems that need attention.
  notes: The facts that need no action, including accepted findings.
  skipped: The checks that did not finish.
Subject:
  type: A noun, such as "cluster", "node", "disk" or "bucket".
  name: The name of the subject, or the path of a disk. It is absent for the cluster, a node and the default redundancy.
  node: The name of the node that is the subject, or that owns the subject.
  disk: The ID of the disk.
Step:
  text: The instruction, which contains all of the step's command lines.
  commands: The command lines that perform the step, in their order. A word in capitals is a placeholder.
  see: The command lines that only show information.
  loses_data: Whether the step deletes data, or gives up data that could still return.
RemedyStep:
  text: The instruction, which contains all of the step's command lines.
  commands: The command lines that perform the step, in their order. A word in capitals is a placeholder.
  see: The command lines that only show information.
  loses_data: Whether the step deletes data, or gives up data that could still return.
Finding:
  code: The stable code of the problem. Later releases can add codes.
  severity:
    description: How urgent the finding is. A critical finding contributes to failing reads or writes.
    enum: [note, warning, critical]
  subject: The part of the cluster that the finding is about.
  steps: The parts of the remedy. The first step is the recommended step, and the others are options.
  detail: A node's own description of the problem.
  kind: The category of the code. Later releases can add kinds.
  thing: The affected part of the cluster, such as a node or an address.
  why: A description of the problem. A read-only token does not see a description that can name objects.
  remedy: The action that solves the problem.
  id: The ID for foci doctor accept. Only a finding that can be accepted has an ID.
  accepted: Whether the finding is a note because an operator has accepted it.
Skipped:
  check: The name of the check.
  reason: Why the check did not finish.
  denied: Whether the caller lacks the rights for the check, which is not a fault of the cluster.

Status:
  cluster: The name of the cluster.
  epoch: The epoch of the layout, which rises with each change of the layout.
  health:
    description: The overall state. With warning, a problem needs attention. With critical, some reads or writes fail.
    enum: [ok, warning, critical]
  reason: The most serious reason for the health.
  tolerates: Lower bounds on the further failures after which all data is still available.
  keeps_data: The further failures after which the remaining disks still hold every repaired object.
  nodes: The number of nodes.
  keepers: The number of keepers, which are the nodes that agree on the layout.
  disks: The number of disks.
  capacity: The size and the use of the disks that respond.
  repairs: The unfinished work that copies or restores data, with at most one entry of each kind.
  scrub: The state of the scrubs, which verify the data on each disk.
  machines: The machines with their disks.
  placement: The state of automatic placement. It is absent if the cluster is placed manually.
  growth: The disk that will be full first, or null without a forecast. A forecast needs a day of observation.
  healing: The state of automatic healing, or null if it could not be read.
  backups: The state of each backup schedule and of each repository of manual backups, or null if they could not be read.
  trial: The state of a restored cluster whose original may still run. It is missing in any other cluster.
Trial:
  paused_jobs: The restored jobs that stay paused until the original cluster is declared gone.
  first_expiry: The estimated time at which the first credential of the original cluster expires.
  last_expiry: The estimated time at which the last credential of the original cluster expires.
Count:
  up: The number that work.
  total: The number in the cluster.
Tolerance:
  disks: The number of further disks that may fail.
  nodes: The number of further nodes that may fail.
  machines: The number of further machines that may fail. It is absent unless every node names its machine.
  zones: The number of further zones that may fail. It is absent unless every node names its zone.
  bucket: The weakest bucket. It is absent if no bucket is weaker than the default groups.
Capacity:
  user_data: The users' current data, without Foci's own records. It is absent if it is unknown.
  room: The data that a new bucket can store until the first disk is full. It is absent if it is unknown.
  old_version_bytes: The size of the old versions in versioned buckets, or 0 if it is unknown.
  objects: The number of current objects and of Foci's own records, in the group that has the most.
  content_bytes: The size of the current objects and of Foci's own records, in the group that has the most.
  space: The capacity of the default groups. It is absent if it is unknown.
  disk_bytes: The size of all disks, or 0 if it is unknown.
  disk_free_bytes: The free space of all disks, or 0 if it is unknown.
  fullest: The used fraction of the fullest disk, or 0 if it is unknown.
Content:
  objects: The number of current objects, without file systems.
  bytes: The size of the current objects, without file systems.
  file_system_bytes: The size of the file systems.
Room:
  free: The bytes that a new bucket can still store.
  total: The bytes that a new bucket could store on empty disks.
  redundancy: The redundancy of a new bucket, such as "3 replicas" or "code 4+2".
Space:
  total: The capacity, in bytes of content after compression.
  free: The free space, in bytes of content after compression.
  pending: The further bytes that erasure coding and compaction are about to free.
Repair:
  kind:
    description: The work moves data, changes groups, converts buckets, keeps full copies while a disk is out, rebuilds shards, repairs damaged records or delivers missed writes.
    enum: [move, groups, conversion, copies, shards, damage, hints]
  what: A description of the work.
  fraction: The finished fraction. It is absent if it is zero or unknown.
  remaining_ns: The estimated remaining time in nanoseconds. It is absent if it is unknown.
  stuck: Whether the work cannot finish with the backends that respond.
  paused: Whether a conversion waits for free space.
  forbidden: Whether a conversion waits for the end of a compliance retention.
Scrub:
  age_ns: The longest time since a disk's last finished scrub, in nanoseconds.
  disks: The number of disks that are served.
  never: The number of disks that have not finished a scrub.
  late: The number of disks whose scrub is overdue.
Machine:
  name: The name of the machine, or of the node if its machine is unknown.
  zone: The zone of the machine.
  up: Whether a node of the machine responds.
  size_bytes: The size of the machine's disks that respond, or 0 if it is unknown.
  free_bytes: The free space of the machine's disks that respond, or 0 if it is unknown.
  disks: The disks of the machine.
Disk:
  id: The ID of the disk.
  node: The name of the disk's node.
  dir: The directory of the disk on its node.
  up: Whether the node serves the disk.
  leaving: Whether the disk is being removed.
  size_bytes: The size of the disk, or 0 if it is unknown. Disks on one file system divide its space.
  free_bytes: The free space of the disk, or 0 if it is unknown.
  stored_bytes: The size of Foci's logs on the disk.
Placement:
  replicas: The number of replicas of the users and settings, and of buckets without their own redundancy.
  wanted_replicas: The number of replicas that the cluster keeps once it has enough disks.
  final: Whether no data is left to move. It is false if the state of healing is unknown.
  bytes_left: The estimated size of the running and the future moves.
  limit: A description of the limit on the usable space.
  unusable_bytes: The disk space that this limit leaves empty.
  add_next: The hardware that would help most.
  many_replicas: A bucket that has the default replicas of a wide code, and the command that converts the bucket.
  small_objects: The space that full copies of small objects waste in buckets with a code, and the command that reduces it.
  advice: A default redundancy that suits the disks better, and its command if the conversion fits.
Forecast:
  node: The name of the disk's node.
  dir: The directory of the disk.
  group: The group of the disk, or 0 for an automatically placed disk.
  bytes_per_day: The recent daily growth of all backends on the disk.
  full_in_ns: The time until the disk is full at that rate, in nanoseconds.
Report:
  manual: Whether foci backups create makes the backups. The name then consists of the machine and the location.
  encryption:
    description: The kind of the repository. It is absent until a backup has opened the repository.
    enum: [encrypted, plain]
  interval_ns: The time between two backups, in nanoseconds. It is 0 for manual backups that are irregular.
  state:
    description: The first of these states that applies. The states vanished, late, incomplete, damaged, failing and unlocked need attention.
    enum: [vanished, late, incomplete, damaged, failing, unlocked, paused, pending, ok]
  reason: The reason for any state except ok. A read-only token sees a placeholder.
  backup: The ID of the newest backup, which may be incomplete.
  last: When the newest complete backup began. It is absent if there is no such backup.
  age_ns: The time since last, or else since the schedule began, in nanoseconds.
  locked_until: When the first object lock on a file of the newest backup ends. It is absent if the backup is not locked.
  lock_mode:
    description: The weakest mode among those locks.
    enum: [compliance, governance]
  may_not_delete: Whether the store refuses deletions, so that no backup expires.

HealingStatus:
  enabled: Whether healing is on.
  disk_delay_ns: How long a disk must have failed before its data is rebuilt on other disks, in nanoseconds.
  node_delay_ns: How long a node must have been down before its data is rebuilt on other nodes, in nanoseconds.
  margin_percent: The percentage of each disk that healing leaves free.
  decider: The keepers' leader, which makes the decisions. It is absent if no leader has responded.
  error: Why healing cannot change the layout at the moment.
  maintenance: The periods in which healing is suspended.
  backends: The backends on which healing is working.
  waits: The problems on which healing does not act at the moment.
  actions: Healing's changes among the last 50 changes of the layout, oldest first.
  gaps: The groups with a working disk that healing could not rebuild after a failure. It is empty while healing is off.
  gaps_pending: Whether the gaps are unknown, because the keeper has only just started.
  placement: The progress of automatic placement. It is absent in a manual cluster, and if no keeper has responded.
Maintenance:
  node: The name of the node. It is absent if the whole cluster is in maintenance.
  remaining_ns: The remaining time, in nanoseconds.
HealingBackend:
  id: The ID of the backend.
  node: The name of the backend's node.
  group: The group of the backend, or 0 for an automatically placed disk.
  state:
    description: A draining backend's data is moving away, a vacant backend stores nothing, and a returning backend gets data again.
    enum: [draining, vacant, returning]
  cause:
    description: Why healing has moved the backend's data away.
    enum: [disk-failed, disk-failing, node-down]
  retired: Whether the disk has produced so many errors that only a blank disk can take its place.
HealingWait:
  reason: A short code, such as "delay" or "no-room". Later releases can add codes.
  node: The name of the affected node. It is empty for a wait of automatic placement.
  backend: The ID of the affected backend. It is absent if the wait concerns a whole node.
  group: The group of the backend. It is absent for a whole node, and for an automatically placed disk.
  why: A description of the wait.
  steps: The parts of the remedy.
  remedy: The action that ends the wait. It is absent if the operator need not act.
  remaining_ns: The rest of a delay, in nanoseconds. It is absent if the wait has no known end.
HealingAction:
  epoch: The epoch of the layout change. Later actions have higher epochs.
  time: When healing made the change.
  what: A description of the problem and the change.
HealingGap:
  reason: The code with which healing would wait, such as "no-room". Later releases can add codes.
  group: The group of the disk, or 0 for the automatically placed disks, which share one entry.
  backend: The ID of the backend that could not be rebuilt.
  node: The name of the backend's node.
  why: A description of the gap.
  excess: The fraction of the group's data that must be deleted to make room. It is absent if deleting cannot help, and for automatically placed disks.
PlacementProgress:
  epoch: The epoch of the layout that the keeper has examined.
  final: Whether no data has to move.
  bytes_left: The estimated size of the running and the future moves.
