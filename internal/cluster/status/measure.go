package status

import "github.com/foci-store/foci/internal/cluster/layout"

// Measurement is the response to wire.AskMeasure.
type Measurement struct {
	Place layout.Place `json:"place,omitzero"`
	// Dirs describes the requested directory, or else the configured directories that no backend uses. If none is
	// configured, Dirs has one entry with an empty Dir, which stands for a new subdirectory of the node's directory.
	Dirs []DirSpace `json:"dirs"`
}

// DirSpace describes the file system of a directory that may become a disk. The numbers have the same meaning as in [Disk].
type DirSpace struct {
	Dir    string `json:"dir,omitempty"`
	Total  int64  `json:"total"`
	Free   int64  `json:"free"`
	Device uint64 `json:"device,omitempty"`
	Error  string `json:"error,omitempty"` // Error says why the directory cannot become a disk.
	// Refusal says why no disk may be created in the directory, and what to do.
	Refusal string `json:"refusal,omitempty"`
}
