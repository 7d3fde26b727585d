package doctor

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

// minFreeFraction is the part of a disk's usable space that should be free.
const minFreeFraction = 0.1

const (
	removeKey      remedy.Command = "foci rm KEY"
	collectGarbage remedy.Command = "foci gc --wait"
)

// freeSpace is the step that frees space on all disks. [Context.fitDeletion] adapts it to versioned buckets.
var freeSpace = lose("delete objects with %v, then run %v", removeKey, collectGarbage)

// space reports a served disk that rejects writes or is nearly full.
func (e *examination) space(n *peer.NodeStatus, b *report.BackendReport) {
	const rejects = "the disk rejects writes: "
	subject := diskOf(n, b)
	free, used := float64(b.Free), float64(b.LogBytes)
	if b.Growth.Total > 0 { // Growth.Free excludes the reserve, which is a large part of a small disk.
		free = float64(max(1, b.Growth.Free))
	}
	switch {
	case b.ReadOnly == "":
		if free > 0 && free/(free+used) < minFreeFraction {
			f := e.add(DiskNearlyFull, subject, fmt.Sprintf("only %d MiB are free", uint64(free)>>20), makeRoom(n, b)...)
			// Each halving of the free space is a new risk, which must be accepted again.
			f.Risks = gradedRisks(riskNearlyFull.of(b.ID), int(math.Log2(minFreeFraction*(free+used)/free)))
		}
	case b.Refusal.Cause == report.RefusalNoReserve:
		e.add(DiskFilledByOthers, subject, rejects+"other files have filled the disk",
			do("remove some of those files from the disk, because deleting objects needs space too"))
	case b.Refusal.Cause == report.RefusalFull:
		e.add(DiskFull, subject, rejects+"the disk is full", makeRoom(n, b)...)
	default:
		steps := slices.Concat(remedy.Steps{do("if the disk is full, %v", freeSpace)}, addSpace(b), remedy.Only("if the disk is too small or has failed, %v", replaceDisk(n, b)))
		e.add(DiskReadOnly, subject, rejects+problemOf(b, b.ReadOnly), steps...).Detail = b.ReadOnly
	}
}

// makeRoom returns the remedy for a disk that is full or nearly full.
func makeRoom(n *peer.NodeStatus, b *report.BackendReport) remedy.Steps {
	return slices.Concat(remedy.Steps{freeSpace}, addSpace(b), remedy.Only("if the disk is too small, %v", replaceDisk(n, b)))
}

// addSpace returns the choices that automatic placement offers for a full disk.
func addSpace(b *report.BackendReport) (steps remedy.Steps) {
	if b.Growth.Limited {
		steps = append(steps, do("or raise the disk's limit with %v", run("foci disk limit %s SIZE", b.DiskID.Short())))
	}
	if b.Group == 0 {
		steps = append(steps, do("or add disks (for the best place, see %v)", see("foci status")))
	}
	return steps
}

// pausedConversion reports the first disk on which a conversion is short of space, and compaction cannot free enough. A
// conversion pauses briefly on most small disks, until compaction has removed the old shards.
func (e *examination) pausedConversion(nodes []peer.NodeStatus, l *topology.LayoutStatus) {
	disks, reports := topology.DiskIDs(l), topology.ReportsByID(nodes)
	for _, c := range l.Conversions {
		for _, w := range c.Backends {
			b := reports[disks[w.Backend]]
			if w.MissingSpace == 0 || b == nil || b.GarbageBytes-min(b.GarbageBytes, b.HistoryBytes) >= w.MissingSpace {
				continue
			}
			n := &peer.NodeStatus{Name: w.Node}
			f := e.add(ConversionPaused, cluster, fmt.Sprintf("a conversion has paused, because it needs %v more free space on %s", display.Size(w.MissingSpace), diskOf(n, b)), makeRoom(n, b)...)
			if hasOtherFiles(b) {
				f.SetSteps(append(remedy.Only("remove other files from the disk"), orElse(f.Steps)...)...)
			}
			return
		}
	}
}

// hasOtherFiles reports whether other files take more of a disk than Foci does.
func hasOtherFiles(b *report.BackendReport) bool {
	return !b.Growth.Limited && b.Growth.Total > b.Growth.Free+2*(b.LogBytes+b.IndexBytes)
}

// orElse turns a remedy into options of another remedy.
func orElse(steps remedy.Steps) remedy.Steps {
	return append(remedy.Only("or %v", steps[0]), steps[1:]...)
}

// mergeFullDisks returns the findings with one finding for all full and nearly full disks. Automatic placement fills the
// disks evenly, so one remedy helps them all.
func mergeFullDisks(found []Finding) []Finding {
	isShort := func(f Finding) bool { return f.Code == DiskFull || f.Code == DiskNearlyFull }
	short := slices.DeleteFunc(slices.Clone(found), func(f Finding) bool { return !isShort(f) })
	if len(short) == 0 {
		return found
	}
	merged := short[max(0, slices.IndexFunc(short, func(f Finding) bool { return f.Code == DiskFull }))]
	merged.isShared = true
	var others []string
	for i := range short {
		f := &short[i]
		if f.Subject == merged.Subject {
			continue
		}
		others = append(others, f.Thing)
		if merged.Code == DiskNearlyFull {
			merged.Risks = slices.Concat(merged.Risks, f.Risks)
		}
	}
	if len(others) > 0 {
		merged.Why += "; also full or nearly full: " + listDisks(others)
	}
	at := slices.IndexFunc(found, isShort)
	return slices.Insert(slices.DeleteFunc(found, isShort), at, merged)
}

// fitDeletion adapts the advice to delete objects. In a versioned bucket, a deleted object becomes an old version, and keeps
// its space.
func (c *Context) fitDeletion(f *Finding) {
	at := slices.IndexFunc(f.Steps, func(s remedy.Step) bool { return slices.Equal(s.Commands, freeSpace.Commands) })
	if at < 0 || f.Code == DiskReadOnly {
		return
	}
	var total int64
	var oldest, largest string // oldest is the bucket with the most old versions, and largest is the bucket with the most data.
	for _, name := range slices.Sorted(maps.Keys(c.Usage)) {
		u := c.Usage[name]
		total += u.Bytes + u.VersionBytes
		if u.VersionBytes > c.Usage[oldest].VersionBytes {
			oldest = name
		}
		if u.Bytes > c.Usage[largest].Bytes {
			largest = name
		}
	}
	steps := remedy.Steps{freeSpace}
	if c.Layout.Buckets[largest].Versioning != record.VersioningOff {
		steps[0] = lose("delete objects of the versioned bucket %s with %v, then run %v", largest, run("foci rm --versions %s/KEY", largest), collectGarbage)
	}
	if old := c.Usage[oldest].VersionBytes; old > 0 {
		purge := lose("delete the old versions of bucket %s (%v) with %v, then run %v", oldest, display.Size(old), purgeCommand(oldest), collectGarbage)
		steps = append(steps, do("or %v", purge))
		if float64(old) >= minFreeFraction*float64(total) {
			steps = remedy.Steps{purge, do("or %v", steps[0])}
		}
	}
	if at > 0 {
		steps = orElse(steps)
	}
	f.SetSteps(slices.Concat(f.Steps[:at], steps, f.Steps[at+1:])...)
}

func purgeCommand(bucket string) remedy.Command { return run("foci rm -r --old-versions %s/", bucket) }

// addDisk returns the command that adds a disk to a group. Group 0 stands for automatic placement.
func addDisk(node string, g foci.Group) remedy.Command {
	if g == 0 {
		return run("foci disk add %s --dir DIR --wait", node)
	}
	return run("foci disk add %s --group %d --dir DIR --wait", node, g)
}

// replaceDisk returns the step that moves a disk's data to another disk of the same node.
func replaceDisk(n *peer.NodeStatus, b *report.BackendReport) remedy.Step {
	add := addDisk(n.Name, b.Group)
	if b.Group == 0 { // Automatic placement pauses until a failed disk is removed or rebuilt, so the command must not wait.
		add = run("foci disk add %s --dir DIR", n.Name)
	}
	return do("add another disk with %v, then run %v", add, removeDisk(b.ID))
}

func removeDisk(id foci.BackendID) remedy.Command { return run("foci disk remove %s", id.Short()) }
func refillDisk(id foci.BackendID) remedy.Command { return run("foci disk refill %s", id.Short()) }
