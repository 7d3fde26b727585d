package coded

import (
	"bytes"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
)

// hasFragments reports whether all fragments of the range have arrived.
func (r *Read) hasFragments() bool {
	return len(r.fragments) > 0 && !slices.ContainsFunc(r.fragments, func(f fragment) bool { return f.reply == nil })
}

// direct returns a response that needs no decoding: a full copy, or the wanted shard. It returns nil if there is none.
func (r *Read) direct() *source {
	for i := range r.sources {
		if s := r.sources[i].entry().Shard; s.IsFull() || s == r.want.Shard {
			return &r.sources[i]
		}
	}
	return nil
}

// codeInUse returns the code of the shards that have arrived, or else the bucket's code. It returns zero if neither is
// known. Among several codes, it picks the code that needs the fewest additional shards for decoding.
func (r *Read) codeInUse() (best record.Code) {
	if s := r.scheme(); s != nil {
		best = s.Code
	}
	fewest := foci.MaxGroups
	for i := range r.sources {
		s := r.sources[i].entry().Shard
		if s.IsFull() || s.Code == best && fewest < foci.MaxGroups {
			continue
		}
		if _, have, need := r.shardsOf(s.Code); need-have < fewest {
			best, fewest = s.Code, need-have
		}
	}
	return best
}

// scheme returns the scheme whose code the record is expected to have.
func (r *Read) scheme() *erasure.Scheme {
	s := r.Config().Plan.Erasure
	if s.IsRecoding() && r.want.IsOld {
		return s.Reverse()
	}
	return s
}

// shards returns the shards that have arrived, by position. It also returns their number, and the number that decoding needs.
func (r *Read) shards() (all [foci.MaxGroups][]byte, have, need int) {
	return r.shardsOf(r.codeInUse())
}

func (r *Read) shardsOf(code record.Code) (all [foci.MaxGroups][]byte, have, need int) {
	for i := range r.fragments {
		if f := &r.fragments[i]; f.complete && code == r.code {
			all[f.position] = f.body
		}
	}
	for i := range r.sources {
		if s := r.sources[i].entry().Shard; !s.IsFull() && s.Code == code {
			all[s.Position] = r.sources[i].body[:code.ShardLen(r.want.Size)]
		}
	}
	for _, s := range all {
		if s != nil {
			have++
		}
	}
	return all, have, max(1, int(code.Data))
}

// header returns the record of a response, without its payload.
func (r *Read) header(s *source) record.Record {
	return record.Record{Entry: s.entry().Entry, ID: r.want.ID, Name: s.reply.Name, Meta: s.entry().Meta}
}

// Content returns the wanted range as consecutive slices, which may refer to the bodies of the responses. It also returns
// the full copy of the record, without its payload. Call Content after Out.Done.
//
// The error is NotFound if the record has been deleted or was never stored completely, NoQuorum if too few shards are available,
// and [erasure.ErrUndecodable] if a shard has wrong content.
func (r *Read) Content() (rec record.Record, content [][]byte, err error) {
	if err := r.Err(); err != nil {
		return rec, nil, err
	}
	w := &r.want
	if !r.hasFragments() {
		if rec, content, err = r.decode(); err != nil {
			return rec, nil, err
		}
		return rec, subrange(content, int(w.Offset), int(w.Length)), nil
	}
	rec = r.header(&r.fragments[0].source)
	for i := range r.fragments {
		if content = append(content, r.fragments[i].body); r.fragments[i].entry().Hash != rec.Hash {
			return rec, nil, erasure.ErrUndecodable
		}
	}
	if uint64(w.Length) == w.Size && !rec.MatchesFragments(rec.Meta, content) && !mutant.On(mutant.DecodedUnverified) {
		return rec, nil, erasure.ErrUndecodable
	}
	return rec, content, nil
}

// Record returns the shard that [Want.Shard] names. If Want.Shard is zero, Record returns the full copy, and the wanted
// range must be the complete content. Record returns the same errors as [Read.Content].
func (r *Read) Record() (record.Record, error) {
	if r.want.Shard.IsFull() || r.Err() != nil {
		rec, content, err := r.Content()
		rec.Payload = join(content)
		return rec, err
	}
	if s := r.direct(); s != nil && s.entry().Shard == r.want.Shard {
		rec := r.header(s)
		rec.Payload = s.body
		return rec, nil
	}
	rec, err := r.full()
	if err != nil {
		return rec, err
	}
	return erasure.Derive(&rec, r.want.Shard), nil
}

// full is like [Read.decode], but puts the payload into the record.
func (r *Read) full() (record.Record, error) {
	rec, payload, err := r.decode()
	rec.Payload = join(payload)
	return rec, err
}

// decode returns the full copy that has arrived, or else decodes the shards. It returns the payload separately, as consecutive slices.
func (r *Read) decode() (rec record.Record, payload [][]byte, err error) {
	if s := r.direct(); s != nil {
		return r.header(s), [][]byte{s.body}, nil
	}
	code := r.codeInUse()
	shards, _, _ := r.shards()
	rec = r.header(&r.sources[0]) // A read that succeeds without all of its fragments has at least one source.
	rec.Entry = rec.Full()
	payload, err = erasure.Decode(rec.Entry, rec.Meta, code, shards[:code.Shards()], r.want.Alloc)
	return rec, payload, err
}

// join concatenates consecutive slices. It does not copy a single slice.
func join(parts [][]byte) []byte {
	if len(parts) == 1 {
		return parts[0]
	}
	return slices.Concat(parts...)
}

// subrange returns the bytes [offset, offset+length) of the concatenated parts, without copying them.
func subrange(parts [][]byte, offset, length int) (within [][]byte) {
	for _, p := range parts {
		if from, to := max(offset, 0), min(offset+length, len(p)); from < to {
			within = append(within, p[from:to])
		}
		offset -= len(p)
	}
	return within
}

// WrongShards returns the groups whose shards contradict the content that the other shards decode to, and the full copy with that
// content. It finds such groups only if [Want.All] is set. It ignores a full copy that has arrived, because a client may have forged
// one replica's copy.
func (r *Read) WrongShards() (full record.Record, groups []foci.Group) {
	if !r.want.All || r.Err() != nil || r.direct() != nil {
		return full, nil
	}
	full, err := r.full()
	if err != nil {
		return full, nil
	}
	code := r.codeInUse()
	right := erasure.Encode(&full, code, nil)
	for i := range r.sources {
		s := &r.sources[i]
		if form := s.entry().Shard; form.Code == code && !bytes.HasPrefix(s.body, right[form.Position].ShardData()) {
			groups = append(groups, s.sender)
		}
	}
	return full, groups
}
