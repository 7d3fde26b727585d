package coded

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Want describes what a [Read] fetches.
type Want struct {
	Subject
	Offset, Length uint32 // Offset and Length select a nonempty range of the full copy's payload.
	// OfContent reports that Size and the range describe the uncompressed content, because the caller does not know
	// whether the record is compressed. For a compressed record, the read fails with a [Compressed] error, and the
	// caller repeats the read with a range of the payload.
	OfContent bool
	// Shard, unless it is zero, names a shard to read instead of a range.
	Shard record.Shard
	// First lists the groups to ask first, such as those with a full copy. If it is not empty, the read begins with one request.
	First []foci.Group
	// IsOld reports that the record probably has the old code of a running conversion.
	IsOld bool
	// All waits for the shards of all groups, so that a shard with wrong content can be left out.
	All bool
	// SkipsDown makes the read fail if it needs a group in Down. Otherwise the read waits for such a group until the deadline.
	SkipsDown bool
	// Alloc supplies the memory for rebuilt shards, and may be nil. The result of the read refers to that memory.
	Alloc erasure.Alloc
}

// Compressed is the error of a [Read] with [Want.OfContent] that has found a compressed record.
type Compressed struct {
	Entry record.Entry // Entry describes the record's full copy.
}

func (*Compressed) Error() string { return "the record is compressed" }

// Read fetches a range of a record whose replicas may hold any mix of forms. It first asks each data position for its
// fragment of the range. If a position fails or is late, Read collects a full copy or enough shards to decode the record.
// If a position has a slow disk, Read plans to decode from the start.
//
// While a bucket joins or leaves the groups of its code, some positions do not serve, and other groups hold full copies. Read
// then asks one of those groups for the complete range, as in a replicated bucket.
type Read struct {
	*quorum.Driver
	want      Want
	code      record.Code // code is the code of the fragments, or zero if there are none.
	fragments []fragment
	sources   []source     // sources holds the stored forms that have arrived.
	unasked   []foci.Group // unasked lists the groups whose stored form has not been requested, best first.
	copies    []foci.Group // copies lists the groups that are expected to hold a full copy, best first.
	open      int          // open counts the requests for stored forms that have no response.
	openDown  int          // openDown counts those of the open requests that went to groups in Want.Down.
	absent    int          // absent counts the groups that lack the record.
	decoding  bool         // decoding reports that the read collects stored forms.
	hedges    int          // hedges counts the extra sources that were asked because others were late.
	skips     int          // skips counts how often hedging was postponed since the last response.
	gate      quorum.HedgeGate
	partial   []foci.Group // partial lists the groups that have sent a shard or stub in this round.
	repeats   int          // repeats counts the rounds after the first round; see [Read.askAgain].
}

// fragment is the part of the wanted range that one group is asked for.
type fragment struct {
	group    foci.Group
	position int
	from, to uint32
	complete bool // complete reports whether the fragment covers its entire shard.
	failed   bool
	source   // source is zero until the fragment has arrived.
}

// source is the response of one group.
type source struct {
	sender foci.Group
	reply  *wire.FetchReply
	body   []byte
}

func (s *source) entry() *wire.FetchedEntry { return &s.reply.Entries[0] }

// NewRead returns the machine for one read.
func NewRead(cfg quorum.Config, w Want) *Read {
	r := &Read{want: w}
	r.Driver = quorum.NewDriver(cfg, r)
	return r
}

// Begin implements [quorum.Steps].
func (r *Read) Begin(now time.Duration) {
	*r = Read{Driver: r.Driver, want: r.want}
	plan, w := &r.Config().Plan, &r.want
	r.copies = w.First
	if s := r.scheme(); s != nil && w.Shard.IsFull() && len(w.First) == 0 && !w.All {
		r.askRange(s)
	}
	r.decoding = len(r.fragments) == 0 || slices.ContainsFunc(r.fragments, func(f fragment) bool { return f.failed })
	r.unasked = slices.DeleteFunc(slices.Clone(plan.Groups), func(g foci.Group) bool { return w.SkipsDown && slices.Contains(w.Down, g) })
	slices.SortStableFunc(r.unasked, func(a, b foci.Group) int { return cmp.Compare(r.rank(a), r.rank(b)) })
	r.advance(now)
}

// askRange asks the nearest group with a full copy for the wanted range. If no such group is known, it asks the data positions.
func (r *Read) askRange(s *erasure.Scheme) {
	w := &r.want
	copies := slices.DeleteFunc(slices.Clone(r.Config().Plan.Groups), func(g foci.Group) bool {
		return !s.ExpectsFullCopies(g) || slices.Contains(w.Down, g) || w.Former.Group == g
	})
	if len(copies) == 0 {
		r.askFragments(s)
		return
	}
	r.copies = copies[1:]
	r.fragments = []fragment{{group: copies[0], from: w.Offset, to: w.Offset + w.Length}}
	r.fetchFragment(&r.fragments[0])
}

func (r *Read) fetchFragment(f *fragment) {
	w := &r.want
	r.Send(f.group, &wire.Fetch{ID: w.ID, From: w.Version, To: w.Version, Limit: 1, Offset: f.from, MaxBytes: f.to - f.from, Mode: wire.FetchLocal, OfContent: w.OfContent})
}

func (r *Read) askFragments(s *erasure.Scheme) {
	w := &r.want
	r.code = s.Code
	for position, g := range s.Groups[:s.Code.Data] {
		first, end := erasure.ShardAt(s.Code, position).Span(w.Size)
		f := fragment{group: g, position: position, from: max(first, w.Offset), to: min(end, w.Offset+w.Length)}
		if f.from >= f.to {
			continue
		}
		f.complete = f.from == first && f.to == end
		f.failed = slices.Contains(w.Down, g) || !slices.Contains(r.Config().Plan.Groups, g) || w.Former.Group == g
		r.fragments = append(r.fragments, f)
	}
	r.skipSlowFragments()
	for i := range r.fragments {
		if f := &r.fragments[i]; !f.failed {
			r.fetchFragment(f)
		}
	}
}

// skipSlowFragments skips the fragments on slow disks, so that parity shards replace them. This costs no additional
// bytes in a read of the complete record. For a partial read, using parity means reading and decoding the complete
// record. Such a read therefore skips only a very slow disk.
func (r *Read) skipSlowFragments() {
	isFree := r.decodingCost() == 0 || slices.ContainsFunc(r.fragments, func(f fragment) bool { return f.failed })
	for i := range r.fragments {
		if f := &r.fragments[i]; r.isSlow(f.group) && (isFree || slices.Contains(r.Config().Plan.VerySlow, f.group)) {
			f.failed = true
		}
	}
}

// isSlow reports whether a group has a slow disk and the nearer groups are enough to decode the record.
func (r *Read) isSlow(g foci.Group) bool {
	plan := &r.Config().Plan
	return slices.Contains(plan.Slow, g) && slices.Index(plan.Groups, g) >= int(r.codeInUse().Data)
}

// decodingCost returns the bytes that decoding needs in addition to the fragments that are complete shards.
func (r *Read) decodingCost() int {
	cost := int(r.want.Size)
	for i := range r.fragments {
		if f := &r.fragments[i]; f.complete {
			cost -= int(f.to - f.from)
		}
	}
	return cost
}

// hedgeCost returns the bytes that the next hedge reads.
func (r *Read) hedgeCost() int {
	shard := int(r.want.Size) / max(int(r.codeInUse().Data), 1)
	switch {
	case r.decoding:
		return shard
	case r.pendingFragments(true) > 0:
		return r.decodingCost() + shard
	}
	return r.decodingCost()
}

// rank orders the groups from which the read may request a stored form. Lower ranks come first. A group that has been
// asked for a fragment is either slow or has already sent what it holds.
func (r *Read) rank(g foci.Group) int {
	switch at := slices.Index(r.copies, g); {
	case at >= 0:
		return at - len(r.copies)
	case r.isDown(g):
		return 3
	case r.isSlow(g):
		return 2
	case r.fragmentOf(g) != nil:
		return 1
	}
	return 0
}

func (r *Read) isDown(g foci.Group) bool { return slices.Contains(r.want.Down, g) }

func (r *Read) fragmentOf(g foci.Group) *fragment {
	if at := slices.IndexFunc(r.fragments, func(f fragment) bool { return f.group == g }); at >= 0 {
		return &r.fragments[at]
	}
	return nil
}

// Answered implements [quorum.Steps].
func (r *Read) Answered(now time.Duration, q wire.Aimed, a *quorum.Answer) {
	g, fetch := q.Aim().Group, q.(*wire.Fetch)
	got, err := r.check(fetch, a)
	if _, isCompressed := errors.AsType[*Compressed](err); isCompressed {
		r.Finish(err)
		return
	}
	if r.skips = 0; err != nil {
		r.Fail(g, a, err)
	}
	if fetch.Mode == wire.FetchStored && r.isDown(g) {
		r.openDown--
	}
	if fetch.Mode == wire.FetchStored && (err == nil || err == errStub) {
		r.partial = append(r.partial, g)
	}
	if fetch.Mode == wire.FetchLocal {
		f := r.fragmentOf(g)
		f.source, f.failed = got, err != nil
		r.decoding = r.decoding || f.failed
	} else if r.open--; err == nil {
		r.sources = append(r.sources, got)
	} else if err == errAbsent {
		r.absent++
	}
	r.advance(now)
}

var (
	errAbsent = foci.Errorf(foci.NotFound, "the group does not have the record")
	errStub   = foci.Errorf(foci.NotFound, "the group's shard is missing")
)

// check returns a response if it holds the requested bytes of the record.
func (r *Read) check(q *wire.Fetch, a *quorum.Answer) (source, error) {
	reply, ok := a.Msg.(*wire.FetchReply)
	switch {
	case a.Err != nil:
		return source{}, a.Err
	case !ok:
		return source{}, foci.Errorf(foci.Protocol, "the response has an unexpected type (%T)", a.Msg)
	case len(reply.Entries) == 0:
		return source{}, errAbsent
	}
	e, w := &reply.Entries[0], &r.want
	switch {
	case q.IsRedirected(&e.Entry) && e.Version == w.Version && e.Size == w.Size:
		return source{}, &Compressed{e.Full()}
	case e.Version != w.Version || e.StoredSize() != w.Size || q.IsRedirected(&e.Entry) || e.Manifest || w.Hash != (record.Hash{}) && e.Hash != w.Hash:
		return source{}, foci.Errorf(foci.Corrupt, "the group has another record under version %v", w.Version)
	case e.Shard.Form.IsStub():
		return source{}, errStub
	case len(a.Body) != int(min(q.MaxBytes, e.Length)):
		return source{}, foci.Errorf(foci.Protocol, "%d bytes were received, want %d", len(a.Body), min(q.MaxBytes, e.Length))
	}
	return source{q.Group, reply, a.Body}, nil
}

// advance finishes the read if it can, and otherwise asks further groups.
func (r *Read) advance(now time.Duration) {
	_, have, need := r.shards()
	if r.hasFragments() || r.direct() != nil || have >= need && !r.want.All {
		r.Finish(nil)
		return
	}
	pending := r.pendingFragments(true)
	for r.decoding && (r.want.All || have+pending+r.open-r.openDown < r.wanted(need)) {
		at := r.nextSource()
		if at < 0 {
			break
		}
		g, w := r.unasked[at], &r.want
		r.unasked = slices.Delete(r.unasked, at, at+1)
		r.open++
		if r.isDown(g) {
			r.openDown++
		}
		r.Send(g, &wire.Fetch{
			Target: wire.Target{Backend: w.backendIn(g)}, ID: w.ID, From: w.Version, To: w.Version, Limit: 1, MaxBytes: foci.MaxPayload,
			Mode: wire.FetchStored, Derive: w.Shard, OfContent: w.OfContent,
		})
	}
	if have < need && r.askAgain() {
		r.advance(now)
	} else if r.open+r.pendingFragments(false) == 0 {
		r.end()
	} else if hedge := r.Config().Hedge; hedge > 0 && (len(r.unasked) > 0 || r.want.All) {
		r.WakeAt(now + hedge)
	}
}

// maxRepeats allows one extra round for each of the two conversion steps that can replace a form that the read needs.
const maxRepeats = 2

// askAgain begins another round if the working groups have sent too few shards during a conversion between two codes.
// The record may have been converted between the responses, so that they do not fit together.
func (r *Read) askAgain() bool {
	isWaiting := r.open-r.openDown+r.pendingFragments(false) > 0
	if isWaiting || !r.Config().Plan.Erasure.IsRecoding() || r.repeats == maxRepeats || mutant.On(mutant.TornReadFails) {
		return false
	}
	r.unasked, r.partial = append(r.unasked, r.partial...), nil
	r.repeats++
	return true
}

// nextSource returns the index in unasked of the next group to ask, or -1. A group may already have sent its complete
// shard as a fragment. A second request to that group helps only if it holds a full copy. Such a group is asked only
// after all other groups have responded, are down or are late.
func (r *Read) nextSource() int {
	at := slices.IndexFunc(r.unasked, func(g foci.Group) bool {
		f := r.fragmentOf(g)
		return f == nil || !f.complete || f.failed
	})
	if at >= 0 || r.open-r.openDown+r.pendingFragments(false) > 0 && r.hedges == 0 {
		return at
	}
	return slices.IndexFunc(r.unasked, func(g foci.Group) bool { return r.fragmentOf(g).reply != nil })
}

// wanted returns how many sources should have been asked. The need argument is the number of shards that decoding needs.
func (r *Read) wanted(need int) int {
	if len(r.copies) > 0 && len(r.sources) == 0 {
		need = 1
	}
	return need + r.hedges
}

// pendingFragments counts the fragments that may still arrive. If complete is true, it counts only the fragments that are complete shards.
func (r *Read) pendingFragments(complete bool) (n int) {
	for i := range r.fragments {
		if f := &r.fragments[i]; !f.failed && f.reply == nil && (f.complete || !complete) {
			n++
		}
	}
	return n
}

// Arriving reports that part of a response has arrived since the last event; see [quorum.Any.Arriving].
func (r *Read) Arriving(now time.Duration) {
	wait, times := r.gate.Patience(r.Config(), now)
	if r.skips < times && r.Config().Hedge > 0 {
		r.skips++
		r.WakeAt(now + wait)
	}
}

// Woken implements [quorum.Steps].
func (r *Read) Woken(now time.Duration, expired bool) {
	if _, have, need := r.shards(); expired || r.want.All && have > need {
		r.end()
		return
	}
	if !r.gate.Pass(r.Config(), now, r.hedgeCost(), r.Silent()) {
		r.WakeAt(r.gate.EscapeAt())
		return
	}
	if r.decoding || r.pendingFragments(true) > 0 {
		r.hedges++
	}
	r.decoding = true
	r.advance(now)
}

// end finishes a read for which no further response is expected. A fragment does not reveal whether its group holds a
// shard or a full copy. The record is therefore reported as not found only after every group that holds it has sent its
// stored form.
func (r *Read) end() {
	switch _, have, need := r.shards(); {
	case have >= need:
		r.Finish(nil)
	case r.absent > 0 && r.absent+min(have, len(r.sources), len(r.partial)) >= len(r.Config().Plan.Groups):
		r.Finish(foci.Errorf(foci.NotFound, "no group has a copy of the record, and only %d have a shard", have))
	default:
		r.Finish(r.Explain(foci.NoQuorum, fmt.Sprintf("no full copy of the record is available, and only %d of the %d required shards are available", have, need),
			"run foci node ls to see which nodes are down, and foci bucket check to list the affected objects"))
	}
}
