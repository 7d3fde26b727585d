package doctor

import "slices"

// Code identifies a problem. A release may add codes, but never renames a code.
type Code string

// The codes. [Catalog] describes each.
const (
	NodeDown             Code = "node-down"
	WrongClock           Code = "wrong-clock"
	AddressUnreachable   Code = "address-unreachable"
	PacketsLost          Code = "large-packets-lost"
	NodeUnreachable      Code = "node-unreachable"
	LoneTable            Code = "lone-table"
	ClassTable           Code = "class-table"
	ProxyUnlisted        Code = "proxy-unlisted"
	KeepersDown          Code = "keepers-down"
	KeeperNotVoting      Code = "keeper-not-voting"
	LayoutOutdated       Code = "layout-outdated"
	LayoutLost           Code = "layout-lost"
	DiskOut              Code = "disk-out"
	DiskOpening          Code = "disk-opening"
	DiskHung             Code = "disk-hung"
	DiskReadOnly         Code = "disk-read-only"
	DiskFull             Code = "disk-full"
	DiskFilledByOthers   Code = "disk-filled-by-others"
	DiskNearlyFull       Code = "disk-nearly-full"
	DiskFailing          Code = "disk-failing"
	DiskSlow             Code = "disk-slow"
	RecordsDamaged       Code = "records-damaged"
	ScrubLate            Code = "scrub-late"
	IndexMisplaced       Code = "index-misplaced"
	IndexWrong           Code = "index-wrong"
	IndexDirectoryFull   Code = "index-directory-full"
	NodeDirectory        Code = "node-directory"
	ConversionPaused     Code = "conversion-paused"
	DiskGrowing          Code = "disk-growing"
	ShardsMissing        Code = "shards-missing"
	ShardsLost           Code = "shards-lost"
	ObjectsInDoubt       Code = "objects-in-doubt"
	ReplicasOutOfSync    Code = "out-of-sync"
	MoveStuck            Code = "move-stuck"
	ChangeStuck          Code = "change-stuck"
	ChangeForbidden      Code = "change-forbidden"
	HealingBlocked       Code = "healing-blocked"
	DiskVacant           Code = "disk-vacant"
	DiskReturned         Code = "disk-returned"
	NoRoomToRebuild      Code = "no-rebuild"
	GroupUnused          Code = "group-unused"
	LowRedundancy        Code = "low-redundancy"
	NodeCrowded          Code = "node-crowded"
	MachineCrowded       Code = "machine-crowded"
	ZoneCrowded          Code = "zone-crowded"
	KeepersCrowded       Code = "keepers-crowded"
	SpreadUnfinished     Code = "spread-unfinished"
	WeightsUnfit         Code = "weights-unfit"
	ChoiceOpen           Code = "choice-open"
	DiskShared           Code = "disk-shared"
	StorageUncertain     Code = "storage-uncertain"
	CertificateExpiring  Code = "certificate-expiring"
	S3CertificateExpired Code = "s3-certificate-expired"
	CredentialExpiring   Code = "credential-expiring"
	KeyFileInvalid       Code = "key-file-invalid"
	SecretLocked         Code = "secret-locked"
	MasterKeyMissing     Code = "master-key-missing"
	DenyListInvalid      Code = "deny-list-invalid"
	RestartWouldFail     Code = "restart-would-fail"
	FileLimitLow         Code = "file-limit-low"
	VersionsDiffer       Code = "versions-differ"
	HistoryKept          Code = "history-kept"
	RestoreUnfinished    Code = "restore-unfinished"
	AccessHeld           Code = "access-held"
	RestoreTrial         Code = "restore-trial"
	JobRestored          Code = "job-restored"
	JobStuck             Code = "job-stuck"
	JobPaused            Code = "job-paused"
	MirrorLagging        Code = "mirror-lagging"
	SnapshotsFailing     Code = "snapshots-failing"
	BackupFailing        Code = "backup-failing"
	BackupLate           Code = "backup-late"
	BackupIncomplete     Code = "backup-incomplete"
	BackupDamaged        Code = "backup-damaged"
	BackupVanished       Code = "backup-vanished"
	BackupUnlocked       Code = "backup-unlocked"
	BackupNeverRemoved   Code = "backup-never-removed"
	BackupUnsafe         Code = "backup-unsafe"
	BackupPlain          Code = "backup-plain"
	RecoveryKeyClassic   Code = "recovery-key-classic"
	AccessLogBroken      Code = "access-log-broken"
	ACLCoversObjects     Code = "acl-covers-objects"
	PrefixQuotaFull      Code = "prefix-quota-full"
	BucketQuotaFull      Code = "bucket-quota-full"
	RetentionUnlimited   Code = "retention-unlimited"
	Unavailable          Code = "unavailable"
)

// Kind is the category of a code. The names are labels of a metric, and a part of the stored IDs of accepted risks.
type Kind string

// The kinds.
const (
	Silent            Kind = "silent node"
	Unreachable       Kind = "unreachable node"
	Lone              Kind = "lone table"
	Class             Kind = "class table"
	Address           Kind = "unanswered address"
	Proxy             Kind = "proxy"
	Packets           Kind = "large packets"
	Clock             Kind = "clock"
	Layout            Kind = "layout"
	FailedDisk        Kind = "disk"
	Growth            Kind = "growth"
	MissingShards     Kind = "missing shards"
	InDoubt           Kind = "in doubt"
	OutOfSync         Kind = "out of sync"
	StuckMove         Kind = "stuck move"
	StuckChange       Kind = "stuck change"
	HealingWaits      Kind = "healing"
	NoRebuild         Kind = "no rebuild"
	UnusedGroup       Kind = "unused group"
	Redundancy        Kind = "redundancy"
	CrowdedNode       Kind = "crowded node"
	CrowdedMachine    Kind = "crowded machine"
	CrowdedZone       Kind = "crowded zone"
	CrowdedKeepers    Kind = "crowded voters"
	UnfinishedSpread  Kind = "unfinished spread"
	Weights           Kind = "weights"
	OpenChoice        Kind = "open choice"
	SharedDisk        Kind = "shared disk"
	Storage           Kind = "storage"
	Certificate       Kind = "certificate"
	Credential        Kind = "credential"
	ClusterKey        Kind = "cluster key"
	MasterKey         Kind = "master key"
	DenyList          Kind = "deny list"
	Restart           Kind = "restart"
	Files             Kind = "open files"
	Version           Kind = "versions"
	Retention         Kind = "retention"
	UnfinishedRestore Kind = "unfinished restore"
	HeldAccess        Kind = "held access"
	TrialRestore      Kind = "trial restore"
	StuckJob          Kind = "stuck job"
	PausedJob         Kind = "paused job"
	LaggingMirror     Kind = "lagging mirror"
	Snapshots         Kind = "snapshots"
	Backup            Kind = "backup"
	BucketAccess      Kind = "bucket access"
	AccessLog         Kind = "access log"
	Quota             Kind = "quota"
	Outage            Kind = "outage"
)

// Entry describes a code.
type Entry struct {
	Code Code
	Kind Kind
	// MayStop reports that the problem can make reads or writes fail. Its findings are critical during an outage.
	MayStop bool
	// Meaning is the code's sentence in the manual.
	Meaning string
}

// Catalog lists all codes. The manual's table is generated from it, and each entry needs a test in package clustercmd.
var Catalog = []Entry{
	{NodeDown, Silent, true, "A node does not respond at any of its addresses."},
	{WrongClock, Clock, true, "A node's clock differs from the others by a second or more."},
	{AddressUnreachable, Address, true, "Nothing responds at an advertised address, or a different node does."},
	{ProxyUnlisted, Proxy, false, "A proxy hides the addresses of clients, usually because `trusted_proxies` omits the proxy."},
	{PacketsLost, Packets, false, "A network loses large packets but not small ones, so the MTU is wrong."},
	{NodeUnreachable, Unreachable, false, "Clients in a route table cannot reach a node, even through a relay."},
	{LoneTable, Lone, false, "Only one node has an address in a route table."},
	{ClassTable, Class, false, "A traffic class prefers route tables in which a node has no address."},
	{KeepersDown, Layout, false, "Too many keepers are down, so the layout cannot change."},
	{KeeperNotVoting, Layout, false, "A keeper runs, but does not vote."},
	{LayoutOutdated, Layout, true, "A node uses an outdated or conflicting layout."},
	{LayoutLost, Layout, true, "A node's layout is older than its disks."},
	{DiskOut, FailedDisk, true, "A disk is missing, failed, emptied or otherwise out of service."},
	{DiskOpening, FailedDisk, true, "A node is still opening a disk."},
	{DiskHung, FailedDisk, true, "A disk does not respond."},
	{DiskReadOnly, FailedDisk, true, "A disk rejects writes after an error."},
	{DiskFull, FailedDisk, true, "A disk is full."},
	{DiskFilledByOthers, FailedDisk, true, "Other files have used up a disk's reserve."},
	{DiskNearlyFull, FailedDisk, false, "Less than a tenth of a disk is free."},
	{DiskFailing, FailedDisk, false, "A disk keeps causing errors."},
	{DiskSlow, FailedDisk, false, "A disk is much slower than the other disks."},
	{RecordsDamaged, FailedDisk, true, "A disk holds damaged records."},
	{ScrubLate, FailedDisk, false, "The scrub of a disk does not finish within its period."},
	{IndexMisplaced, FailedDisk, false, "An index is not in its configured place."},
	{IndexWrong, FailedDisk, false, "An index disagrees with its log."},
	{IndexDirectoryFull, FailedDisk, false, "The device of `index_dir` is running out of space."},
	{NodeDirectory, FailedDisk, false, "A node's own directory is nearly full, unwritable or hung."},
	{ConversionPaused, FailedDisk, false, "A conversion lacks space, and compaction cannot free enough."},
	{DiskGrowing, Growth, false, "A disk will be full within 30 days at the recent rate of growth."},
	{ShardsMissing, MissingShards, false, "A disk has shards to rebuild."},
	{ShardsLost, MissingShards, true, "Too few shards of some records respond."},
	{ObjectsInDoubt, InDoubt, false, "A disk cannot confirm objects that it received in a refill or a move."},
	{ReplicasOutOfSync, OutOfSync, false, "Two disks have not been compared and repaired for an hour."},
	{MoveStuck, StuckMove, true, "A move cannot finish with the disks that respond."},
	{ChangeStuck, StuckChange, false, "A change of the redundancy cannot finish with the disks that work."},
	{ChangeForbidden, StuckChange, false, "A change of the redundancy waits for the end of a compliance retention."},
	{HealingBlocked, HealingWaits, false, "A rebuild or the automatic placement waits for an operator."},
	{DiskVacant, HealingWaits, false, "Healing has moved a failed disk's data, and the disk is not replaced yet."},
	{DiskReturned, HealingWaits, false, "A disk has returned with old data."},
	{NoRoomToRebuild, NoRebuild, false, "The other disks could not take the data of a failed disk."},
	{GroupUnused, UnusedGroup, false, "No bucket stores a replica in a manual group."},
	{LowRedundancy, Redundancy, false, "A bucket lacks replicas, or needlessly depends on one node or disk."},
	{NodeCrowded, CrowdedNode, false, "A node holds more shards of an object than the erasure code tolerates."},
	{MachineCrowded, CrowdedMachine, false, "A bucket does not survive the loss of one machine."},
	{ZoneCrowded, CrowdedZone, false, "A bucket does not survive the loss of one zone."},
	{KeepersCrowded, CrowdedKeepers, false, "One machine runs a majority of the keepers."},
	{SpreadUnfinished, UnfinishedSpread, false, "A disk that `foci layout spread` moves has not joined its new group."},
	{WeightsUnfit, Weights, false, "The weights of a manual group do not fit the sizes of its disks."},
	{ChoiceOpen, OpenChoice, false, "The hardware allows a higher tolerance, but only with much less space."},
	{DiskShared, SharedDisk, false, "Several data directories lie on one physical disk or pool."},
	{StorageUncertain, Storage, false, "A disk is temporary, is a RAID or pool, or cannot be examined."},
	{CertificateExpiring, Certificate, false, "A certificate expires soon, or has expired."},
	{S3CertificateExpired, Certificate, true, "The certificate of an S3 gateway has expired."},
	{CredentialExpiring, Credential, false, "Your credential or a stored secret expires soon, or has expired."},
	{KeyFileInvalid, ClusterKey, false, "A node cannot load its cluster key or certificate file."},
	{SecretLocked, ClusterKey, false, "A stored secret needs a cluster key that the nodes do not have."},
	{MasterKeyMissing, MasterKey, true, "A node lacks a master key, or cannot use its master key file."},
	{DenyListInvalid, DenyList, false, "A node's deny file is missing or unreadable, or has an invalid line."},
	{RestartWouldFail, Restart, false, "A node would not start again with the configuration on its disk."},
	{FileLimitLow, Files, false, "A node's limit on open files and connections is too low."},
	{VersionsDiffer, Version, false, "The nodes run different releases."},
	{HistoryKept, Retention, false, "Migrated data keeps all its history, because `[retention]` is not set."},
	{RestoreUnfinished, UnfinishedRestore, false, "The restore of a whole backup is running or was interrupted."},
	{AccessHeld, HeldAccess, false, "Restored access, lifecycle rules or jobs wait for `foci confirm-restore`."},
	{RestoreTrial, TrialRestore, false, "Nobody has declared that the original of this restored cluster is gone, so jobs stay paused and old credentials expire."},
	{JobRestored, StuckJob, false, "A restore has left a job paused."},
	{JobStuck, StuckJob, false, "A mirror, a notification rule or the alerts make no progress."},
	{JobPaused, PausedJob, false, "A job other than a backup schedule is paused."},
	{MirrorLagging, LaggingMirror, false, "A mirror is more than six hours behind."},
	{SnapshotsFailing, Snapshots, false, "A file system's snapshot schedule keeps failing."},
	{BackupFailing, Backup, false, "The last backup has failed."},
	{BackupLate, Backup, false, "No backup has finished for too long."},
	{BackupIncomplete, Backup, false, "The newest backup lacks data."},
	{BackupDamaged, Backup, false, "Kept backups are damaged or missing."},
	{BackupVanished, Backup, false, "A repository is not at its location."},
	{BackupUnlocked, Backup, false, "The object locks on the newest backup's files cannot be extended."},
	{BackupNeverRemoved, Backup, false, "The key pair of a repository may not delete, so no backup expires."},
	{BackupUnsafe, Backup, false, "A repository is in memory, in a container's own files, or on a disk with the cluster's data."},
	{BackupPlain, Backup, false, "A repository is not encrypted."},
	{RecoveryKeyClassic, Backup, false, "The recovery key is not post-quantum."},
	{AccessLogBroken, AccessLog, false, "A bucket's access log has ended, or has lost lines."},
	{ACLCoversObjects, BucketAccess, false, "A bucket's ACL from an earlier release also grants the reading of its objects."},
	{PrefixQuotaFull, Quota, false, "The buckets of a prefix use 90% of a quota."},
	{BucketQuotaFull, Quota, false, "A bucket uses 90% of its quota."},
	{RetentionUnlimited, Quota, false, "A tenant can lock data for longer than a quota should allow."},
	{Unavailable, Outage, true, "Reads or writes fail, and no other finding explains that."},
}

func (c Code) entry() *Entry {
	return &Catalog[slices.IndexFunc(Catalog, func(e Entry) bool { return e.Code == c })]
}
