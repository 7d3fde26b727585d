package s3xml

import (
	"bytes"
	"encoding/xml"
	"unicode/utf8"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

const maxRuleID = 255 // characters

// checkRuleIDs fails if the ID of a lifecycle rule is too long or is used twice.
func checkRuleIDs(rules []LifecycleRule) error {
	seen := make(map[string]bool, len(rules))
	for i := range rules {
		id := rules[i].ID
		switch {
		case utf8.RuneCountInString(id) > maxRuleID:
			return s3err.Argument("ID", id, "ID length should not exceed allowed limit of %d", maxRuleID)
		case id != "" && seen[id]:
			return s3err.Argument("ID", id, "Rule ID must be unique. Found same ID for more than one rule")
		}
		seen[id] = true
	}
	return nil
}

// AddRuleIDs gives an ID from newID to each rule whose ID is missing or empty, and leaves the rest of
// the text unchanged. [ReadLifecycle] must have accepted the text. The IDs are not escaped.
func AddRuleIDs(text []byte, newID func() string) []byte {
	const ruleDepth, idDepth = 2, 3
	var (
		out      []byte
		copied   int64 // out holds the text up to this offset.
		from, to int64 // These offsets delimit the rule's ID, or the place where it is to be inserted.
		depth    int
		inID     bool
		named    bool
	)
	x := xml.NewDecoder(bytes.NewReader(text))
	for {
		before := x.InputOffset()
		token, err := x.RawToken()
		if err != nil {
			return text
		}
		switch t := token.(type) {
		case xml.StartElement:
			if depth++; depth == ruleDepth {
				from, to, named = x.InputOffset(), x.InputOffset(), false
			}
			if inID = depth == idDepth && t.Name.Local == "ID"; inID {
				from = before
			}
		case xml.CharData:
			named = named || inID && len(t) > 0
		case xml.EndElement:
			if inID {
				to, inID = x.InputOffset(), false
			}
			if depth == ruleDepth && !named {
				out = append(append(out, text[copied:from]...), "<ID>"+newID()+"</ID>"...)
				copied = to
			}
			if depth--; depth == 0 {
				return append(out, text[copied:]...)
			}
		}
	}
}
