package jobcmd

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/jobs/mirror"
)

// maxConfirmFile has room for several million lines.
const maxConfirmFile = 1 << 30

// readConfirmed reads the file of foci mirror failback --confirm.
func readConfirmed(name string) (map[string]bool, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := files.ReadText(f, maxConfirmFile)
	if err != nil {
		return nil, err
	}
	return parseConfirmed(string(text))
}

// parseConfirmed returns the IDs in the review lines of a failback's output, which may be text or JSON. It skips all
// other lines.
func parseConfirmed(text string) (map[string]bool, error) {
	ids, number := map[string]bool{}, 0
	for line := range strings.Lines(text) {
		number++
		var f mirror.Finding
		if json.Unmarshal([]byte(line), &f) != nil {
			fields := append(strings.Fields(line), "", "")
			f.Kind, f.ID = mirror.FindingKind(fields[0]), fields[1]
		}
		if !strings.EqualFold(string(f.Kind), string(mirror.Review)) {
			continue
		}
		if _, err := hex.DecodeString(f.ID); err != nil || len(f.ID) != mirror.FindingIDLength {
			return nil, &foci.Error{Kind: foci.Invalid, Msg: fmt.Sprintf("line %d has no valid ID", number), Fix: "keep or remove whole lines of the failback's output"}
		}
		ids[strings.ToLower(f.ID)] = true
	}
	return ids, nil
}
