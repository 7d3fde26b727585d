package objectlock

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/story"
)

// teller plays a story. Each event runs to its end. A version is named by its content, and a date is an
// offset from the story's start.
type teller struct {
	*story.Story
	*world
	ids     map[string]foci.Version
	effects []string
}

func TestStories(t *testing.T) {
	story.Run(t, func(s *story.Story) func([]string) []string {
		p := &teller{Story: s, world: newWorld(1), ids: map[string]foci.Version{}}
		return func(words []string) []string {
			p.effects = nil
			if !p.arrange(words) {
				p.request(words, p.ids[words[1]])
			}
			p.settle()
			return p.effects
		}
	})
}

func (p *teller) report(err error) {
	switch {
	case err == nil:
		p.effects = append(p.effects, "ok")
	case errors.Is(err, foci.ErrLocked):
		p.effects = append(p.effects, "locked ("+foci.KindOf(err).String()+")")
	default:
		p.effects = append(p.effects, foci.KindOf(err).String())
	}
}

// lock parses "MODE DATE" at the start of words.
func (p *teller) lock(words []string) (l record.Lock) {
	if len(words) >= 2 && l.Mode.UnmarshalText([]byte(words[0])) == nil {
		l.Until = worldStart.Add(p.Duration(words[1])).UnixMicro()
	}
	return l
}

// arrange runs an event that is not a request, and reports whether the event is of that kind.
func (p *teller) arrange(words []string) bool {
	switch words[0] {
	case "enable": // enable [DAYS]
		if p.setting = (record.BucketLock{Enabled: true, Pending: words[len(words)-1] == "pending"}); len(words) > 2 {
			p.setting.Mode, p.setting.Days = record.Compliance, p.Number(words[1])
		}
	case "groups": // groups changing|settled
		p.stepping = words[1] == "changing"
	case "close":
		p.setting.Closing = true
	case "clock": // clock GROUP ERROR
		p.replicas[p.Number(words[1])-1].ahead = p.Duration(words[2])
	case "down", "up":
		p.replicas[p.Number(words[1])-1].down = words[0] == "down"
	case "wait":
		p.now += p.Duration(words[1])
	case "maintain":
		p.maintain()
	default:
		return false
	}
	return true
}

func (p *teller) request(words []string, id foci.Version) {
	has := func(word string) bool { return slices.Contains(words[2:], word) }
	switch words[0] {
	case "put": // put NAME [MODE DATE]
		p.put(words[1], p.lock(words[2:]), func(id foci.Version, err error) {
			p.ids[words[1]] = id
			p.report(err)
		})
	case "delete":
		p.delete(id, has("bypass"), p.report)
	case "tag":
		p.tag(id, p.report)
	case "retain": // retain NAME [MODE DATE] [bypass] [admin]
		p.change(wire.ObjectLock{Version: id, Action: wire.SetRetention, Lock: p.lock(words[2:]), Bypass: has("bypass")}, has("admin"), p.report)
	case "hold":
		p.change(wire.ObjectLock{Version: id, Action: wire.SetLegalHold, Lock: record.Lock{Hold: record.HoldOn}}, false, p.report)
	case "lift":
		p.change(wire.ObjectLock{Version: id, Action: wire.SetLegalHold, Lock: record.Lock{Hold: record.HoldOff}}, has("admin"), p.report)
	case "late-lift": // late-lift NAME REVISION
		q := &wire.ObjectLock{Name: objectName, Version: id, Action: wire.SetLegalHold, Lock: record.Lock{Hold: record.HoldOff}, Revision: uint64(p.Number(words[2]))}
		m := NewChange(p.config(), Change{ObjectLock: q, Admin: true})
		p.run(m, true, func() { p.report(m.Err()) })
	case "forge": // forge NAME KIND GROUP [repair]
		p.forge(words[2], id, []foci.Group{foci.Group(p.Number(words[3]))}, has("repair"), p.report)
	case "admit": // admit NAME: other content is admitted, and has not reached the log yet
		m := NewAdmit(p.config(), Admission{Store: &wire.Store{Record: restated(id, id.Next(), true)}, Setting: p.setting})
		p.run(m, true, func() { p.report(m.Err()) })
	case "show":
		p.readLock(id, func(r Record, err error) {
			p.effects = append(p.effects, fmt.Sprintf("%v until %v, error %v", r.Lock.Mode, r.Lock.Date().Sub(worldStart).Truncate(time.Hour), err))
		})
	case "get":
		p.get(id, func(content string, err error) {
			if p.report(err); err == nil {
				p.effects = append(p.effects, "content "+content)
			}
		})
	default:
		p.T.Fatalf("unknown event %q", words)
	}
}
