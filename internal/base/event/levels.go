package event

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/foci-store/foci"
)

// parts lists all parts that a log level setting may name.
var parts = append(slices.Clone(events), Mesh, Keeper, Repair, S3)

// Levels holds the minimum log level of each part. The zero value logs
// everything at info and above.
type Levels struct {
	Rest  slog.Level // for lines without a part, and parts that are not in Parts
	Parts map[Part]slog.Level
}

// Of returns the level for a part. Pass "" for lines without a part.
func (l *Levels) Of(p Part) slog.Level {
	if level, ok := l.Parts[p]; ok {
		return level
	}
	return l.Rest
}

// UnmarshalText parses a setting such as "info" or "info,peer=debug,disk=warn".
func (l *Levels) UnmarshalText(text []byte) error {
	next := Levels{}
	for i, item := range strings.Split(string(text), ",") {
		name, level, named := strings.Cut(strings.TrimSpace(item), "=")
		if !named {
			name, level = "", name
		}
		var value slog.Level
		if err := value.UnmarshalText([]byte(level)); err != nil {
			return foci.Errorf(foci.Invalid, "%.80q: want debug, info, warn or error", level)
		}
		switch {
		case !named && i == 0:
			next.Rest = value
		case !named:
			return foci.Errorf(foci.Invalid, "%.80q: want PART=LEVEL after the first comma", item)
		case !slices.Contains(parts, Part(name)):
			return foci.Errorf(foci.Invalid, "%.80q is not a log component: want one of %v", name, parts)
		default:
			if next.Parts == nil {
				next.Parts = map[Part]slog.Level{}
			}
			next.Parts[Part(name)] = value
		}
	}
	*l = next
	return nil
}

// MarshalText formats the levels in the syntax that UnmarshalText parses.
func (l Levels) MarshalText() ([]byte, error) {
	text := strings.ToLower(l.Rest.String())
	for _, p := range slices.Sorted(maps.Keys(l.Parts)) {
		text += fmt.Sprintf(",%s=%s", p, strings.ToLower(l.Parts[p].String()))
	}
	return []byte(text), nil
}

// Filter holds log levels that can be changed concurrently with logging. The
// zero value logs at info and above.
type Filter struct{ levels atomic.Pointer[Levels] }

// Set changes the levels.
func (f *Filter) Set(l Levels) { f.levels.Store(&l) }

func (f *Filter) passes(p Part, level slog.Level) bool {
	if f == nil {
		return true
	}
	l := f.levels.Load()
	if l == nil {
		l = &Levels{}
	}
	return level >= l.Of(p)
}
