package container

import (
	"fmt"

	"github.com/pelletier/go-toml/v2"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/server/settings"
)

// tomlTable is a table of a configuration file.
type tomlTable = map[string]any

// parseTable parses the text of a configuration file. Its errors give the line and the key.
func parseTable(text []byte) (tomlTable, error) {
	if _, err := settings.Parse(text); err != nil {
		return nil, err
	}
	t := tomlTable{}
	return t, toml.Unmarshal(text, &t)
}

// addDefaults sets the keys that t lacks, also within its tables.
func addDefaults(t, defaults tomlTable) {
	for key, value := range defaults {
		own, isTable := t[key].(tomlTable)
		inner, hasInner := value.(tomlTable)
		switch {
		case t[key] == nil:
			t[key] = value
		case isTable && hasInner:
			addDefaults(own, inner)
		}
	}
}

// yieldToCertificate removes a default that would conflict with a certificate. It does so only if t configures a certificate
// in the same section.
func yieldToCertificate(t, defaults tomlTable, section, key string) {
	own, _ := t[section].(tomlTable)
	if inner, ok := defaults[section].(tomlTable); ok && own["cert"] != nil {
		delete(inner, key)
	}
}

// encodeConfig returns the text of a configuration file, and the validated settings that it holds.
func encodeConfig(t tomlTable) ([]byte, *settings.Node, error) {
	text, err := toml.Marshal(t)
	if err != nil {
		return nil, nil, err
	}
	text = append([]byte("# This file is written at each start of the container. Changes to it are lost.\n"), text...)
	c, err := settings.Parse(text)
	if err == nil && (c.Disks != nil || c.AllowSystemDisk) {
		err = foci.Errorf(foci.Invalid, "disks and allow_system_disk apply only to foci serve: remove them")
	}
	if err == nil {
		err = c.Complete()
	}
	if err != nil {
		return nil, nil, fmt.Errorf("the node's settings are invalid: %w", err)
	}
	return text, &c, nil
}
