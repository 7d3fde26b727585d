package repo

import (
	"context"
	"path"
	"strings"
)

// EachFile calls visit for each file that a complete backup needs, and for the repository's marker.
func EachFile(ctx context.Context, s Store, m *Manifest, visit func(name string)) error {
	visit(MarkerName)
	visit(rootPath(m.ID, completeSuffix))
	visit(rootPath(m.ID, copySuffix))
	for p := range m.AllParts() {
		if len(p.Layers) == 0 {
			continue
		}
		for _, l := range p.Layers {
			visit(p.path(l.Name))
		}
		top, err := readLayer(ctx, s, &p, p.Layers[len(p.Layers)-1])
		if err != nil {
			return err
		}
		for _, pack := range top.packs {
			visit(p.path(pack.name))
		}
	}
	return nil
}

// WriterOf returns the ID of the backup that has written a data file. It returns "" for any other file.
func WriterOf(name string) string {
	if match := dataName.FindStringSubmatch(path.Base(name)); match != nil && strings.HasPrefix(name, dataDir+"/") {
		return match[1]
	}
	return ""
}
