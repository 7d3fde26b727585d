package repo

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// story records the versions that a store keeps. Each change takes one second.
type story struct {
	now   time.Time
	files map[string][]Version
}

func (s *story) add(name string, v Version) {
	s.now = s.now.Add(time.Second)
	v.Time = s.now
	s.files[name] = append(s.files[name], v)
}

// put writes a file with a new ETag and the same size.
func (s *story) put(name string) { s.add(name, Version{ETag: s.now.String(), Size: 1}) }

func (s *story) delete(name string) { s.add(name, Version{IsDeleted: true}) }

func storyID(n int) string { return fmt.Sprintf("20350101T00000%dZ-00000000", n) }

func storyPack(n int) string { return "data/16_0/" + storyID(n) + "-1.pack" }

func (s *story) backUp(n int) {
	draft := rootPath(storyID(n), draftSuffix)
	for _, name := range []string{draft, storyPack(n), draft, rootPath(storyID(n), copySuffix), rootPath(storyID(n), completeSuffix)} {
		s.put(name)
	}
	s.delete(draft)
}

func (s *story) remove(n int) {
	for _, suffix := range []string{copySuffix, draftSuffix, completeSuffix} {
		s.delete(rootPath(storyID(n), suffix))
	}
	s.delete(storyPack(n))
}

func TestHistorySuggestsTheLastBackupBeforeTampering(t *testing.T) {
	second := func(suffix string) string { return rootPath(storyID(2), suffix) }
	for name, test := range map[string]struct {
		change func(*story)
		sign   string // sign is empty if the change is harmless.
	}{
		"retention":             {func(s *story) { s.remove(1) }, ""},
		"repeated upload":       {func(s *story) { s.put(storyPack(3)); s.backUp(3) }, ""},
		"file put back":         {func(s *story) { s.delete(MarkerName); s.add(MarkerName, s.files[MarkerName][0]) }, ""},
		"one backup removed":    {func(s *story) { s.remove(2); s.put(second(goneSuffix)); s.backUp(3) }, ""},
		"removal long ago":      {func(s *story) { s.remove(2); s.put(second(goneSuffix)); s.backUp(3); s.remove(1) }, ""},
		"draft removed":         {func(s *story) { s.put(rootPath(storyID(3), removedSuffix)) }, ""},
		"all backups removed":   {func(s *story) { s.remove(1); s.remove(2); s.put(second(goneSuffix)); s.backUp(3) }, "was removed"},
		"marker deleted":        {func(s *story) { s.delete(MarkerName); s.backUp(3) }, MarkerName + " was deleted"},
		"pack overwritten":      {func(s *story) { s.put(storyPack(1)); s.backUp(3); s.delete(MarkerName) }, ".pack was overwritten"},
		"manifest overwritten":  {func(s *story) { s.put(second(completeSuffix)) }, ".json was overwritten"},
		"old manifest deleted":  {func(s *story) { s.delete(rootPath(storyID(1), completeSuffix)) }, "the manifest of"},
		"backup marked removed": {func(s *story) { s.put(second(removedSuffix)) }, "marked as removed"},
		"lone manifest":         {func(s *story) { s.put(rootPath(storyID(3), completeSuffix)) }, "without its other files"},
		"future manifest":       {func(s *story) { s.put(rootPath("20990101T000000Z-00000000", completeSuffix)) }, "in the future"},
	} {
		s := &story{time.Date(2035, 1, 1, 0, 0, 0, 0, time.UTC), map[string][]Version{}}
		s.put(MarkerName)
		s.backUp(1)
		s.backUp(2)
		test.change(s)
		var h History
		for file, versions := range s.files {
			h.Add(file, versions)
		}
		switch found := h.Suspect(t.Context(), nil, true); {
		case found == nil && test.sign == "":
		case found == nil || test.sign == "" || !strings.Contains(found.Sign, test.sign):
			t.Errorf("%s: found %+v, want the sign %q", name, found, test.sign)
		case found.Backup != storyID(2) || !found.Finished.Equal(s.files[second(completeSuffix)][0].Time):
			t.Errorf("%s: found %+v, want the end of the second backup", name, found)
		}
	}
}
