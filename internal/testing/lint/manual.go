package lint

import (
	"bytes"
	"fmt"
	"path"
	"regexp"
	"strings"
)

// Manual is the folder of the hand-written pages for users. The generated references are in docs/reference.
const Manual = "docs/manual/"

// maxManualWords keeps the manual short enough to be read.
const maxManualWords = 50_000

// anyLink matches the target of an inline link or of a link's definition, including a URL.
var anyLink = regexp.MustCompile(`\](?:\(|: +)([^)\s]+)`)

// ManualSize checks that the manual has at most maxManualWords words. It counts like wc -w, including code blocks and tables.
func ManualSize(m *Module) []Finding {
	words := 0
	for _, page := range m.manualPages() {
		words += len(bytes.Fields(m.read(page)))
	}
	switch {
	case words == 0:
		return []Finding{{File: Manual, Msg: "missing: the pages of the manual"}}
	case words > maxManualWords:
		return []Finding{{File: Manual, Msg: fmt.Sprintf("has %d words, want at most %d: drop the facts that few users need", words, maxManualWords)}}
	}
	return nil
}

// ManualLinks checks that the manual links to no ADR, because the ADRs assume knowledge of the code.
func ManualLinks(m *Module) []Finding {
	var out []Finding
	for _, page := range m.manualPages() {
		for i, line := range m.prose(page) {
			for _, link := range anyLink.FindAllStringSubmatch(line, -1) {
				target, _, _ := strings.Cut(link[1], "#")
				// Contains also catches a full URL that points into the ADR folder.
				if strings.Contains(resolveLink(page, target)+"/", Decisions) {
					out = append(out, Finding{page, i + 1, "links to the ADR " + link[1] + ": give the reason itself"})
				}
			}
		}
	}
	return out
}

func (m *Module) manualPages() (pages []string) {
	for _, f := range m.Files {
		if strings.HasPrefix(f, Manual) && path.Ext(f) == ".md" {
			pages = append(pages, f)
		}
	}
	return pages
}
