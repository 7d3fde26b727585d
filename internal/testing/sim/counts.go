package sim

import (
	"reflect"
	"time"

	"github.com/foci-store/foci/internal/testing/check"
	"github.com/foci-store/foci/internal/testing/sim/simmesh"
)

// Report holds the results of a run.
type Report struct {
	Counts
	Virtual time.Duration
	History []check.Op
}

// Counts records how often each kind of event occurred, so that tests can verify coverage.
type Counts struct {
	Ops, Acked, Unknown  int
	Crashes, Leaves      int // node crashes; client restarts
	Switches, Moves      int // changes of owner; completed range transfers
	Aborted, Resumed     int // transfers canceled; transfers resumed from a checkpoint after a crash
	Emptied, PutBack     int // directories wiped; directories replaced by an older copy
	Claims               int // layout changes that register such a directory
	Unreadable           int // records that an old owner could not read
	Pulled, Sealed       int // records copied by transfers; records refused because owners had changed
	Drops                int // tombstones destroyed, counted once per replica
	Lost                 int // messages dropped by the network
	Resent, Asked, Found int // retries; Have requests; Have responses that said "stored"
	Stalled, Parked      int // replica requests that stalled; replica requests that were parked
	Hinted, Delivered    int // hints stored; hints delivered to their groups
	Denied, Brought      int // write-backs denied to read-only clients; write-backs that a replica did for them
	Relayed, Declined    int // requests relayed; requests that a relay declined
	Forwarded, Fallbacks int // copy requests sent; copy requests that were resent another way
	CopiesAcked          int // copy requests that their replica acknowledged
	CopiesEarly          int // copy requests that reached the forwarder before the body's request
	ForwardersLost       int // forwarders that crashed or lost the client during an upload
	ForwardersPaused     int // forwarders that paused during an upload
	ForwardersCut        int // forwarders that were cut off from a replica during a copy
	RefusingSkipped      int // replicas that were not chosen as the forwarder because they refuse
	Inquiries, Vouched   int // inquiries for evidence of a timestamp; inquiries that found it
	Ahead, Lies          int // runs whose clocks began two days ahead; forged records sent
	Voided, Replaced     int // versions voided; voided versions that were current
	Promised, Proposed   int // ballots; changes and reads by compare-and-set
	Swapped, Refused     int // conditions that held; conditions that failed
	Fenced, Outdated     int // changes whose fencing token was not refused; changes refused because their client had lost the lock
	Followed, Reserved   int // conditional changes that skipped the prepare phase; changes that reused a refused change's ballot
	Outbid, Confirmed    int // plain changes blocked by a Paxos promise; reads blocked by one
	Paged, Reread        int // Paged counts page requests after the listing. Reread counts downloads whose records changed.
	ClockSkewed          int // requests refused by clock-skewed nodes
	Listed, Deleted      int // versions in listings; versions deleted
	Tagged, Imported     int // versions that got new metadata; versions imported
	Compared, Reclaimed  int // repairs by anti-entropy; records of versioned objects dropped
	Copied, Released     int // copies that share an upload; claims removed
	Freed                int // uploads freed
	Undecided            int // records that are not versions, and that a replica cannot drop in the end
	Guessed, Misguessed  int // writes that succeeded under a guessed version; guesses that fell back
	Anchored             int // inquiries that asked the owners of an anchor
	Refilled             int // disks that were replaced in turn after the other faults
	InPlace              int // confirmations in place
	QuorumReads          int // reads through a fixed quorum after the faults
	Steps                int
	Regroup              RegroupCounts
	Code                 CodeCounts
	Recode               RecodeCounts
	Feed                 FeedCounts
	Leftovers            ReclaimCounts
	List                 ListCounts
	Quota                QuotaCounts
	Healing              HealingCounts
	Placement            PlacementCounts
	Links                simmesh.Counts
}

// Add adds every counter of o to c.
func (c *Counts) Add(o *Counts) {
	sum, more := numbers(c), numbers(o)
	for name, n := range sum {
		n.SetInt(n.Int() + more[name].Int())
	}
}

// numbers returns the integer fields of c and of its parts, by name.
func numbers(c *Counts) map[string]reflect.Value {
	all := map[string]reflect.Value{}
	for _, part := range []any{c, &c.Regroup, &c.Code, &c.Recode, &c.Feed, &c.Leftovers, &c.List, &c.Quota, &c.Healing, &c.Placement, &c.Links} {
		v := reflect.ValueOf(part).Elem()
		for i := range v.NumField() {
			if v.Field(i).Kind() == reflect.Int {
				all[v.Type().Field(i).Name] = v.Field(i)
			}
		}
	}
	return all
}
