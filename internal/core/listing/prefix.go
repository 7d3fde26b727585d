package listing

import (
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// CommonPrefix is the common prefix that stands for a key; false: the key is an item
// itself.
func CommonPrefix(key, prefix, delimiter string) (string, bool) {
	rest, ok := strings.CutPrefix(key, prefix)
	if !ok || delimiter == "" {
		return "", false
	}
	i := strings.Index(rest, delimiter)
	if i < 0 {
		return "", false
	}
	return key[:len(prefix)+i+len(delimiter)], true
}

// Behind is above every key with the prefix, but the prefix itself if that is the
// longest key, and below all larger keys: no UTF-8 has the byte 0xff.
func Behind(prefix string) string {
	if len(prefix) >= foci.MaxKeyLen {
		return prefix
	}
	return prefix + "\xff"
}

// Check validates a backend's answer to a question of a Walk. Keys that do not ascend
// from the requested one would make the listing loop.
func Check(m *wire.ListReply, asked *wire.List) error {
	if m.Epoch != asked.Epoch {
		return foci.Errorf(foci.Protocol, "keys of epoch %d, asked for by epoch %d", m.Epoch, asked.Epoch)
	}
	after, skipped := asked.After, ""
	for i := range m.Keys {
		k := m.Keys[i].Key
		if err := next(k, after, asked.Prefix); err != nil {
			return err
		}
		p, grouped := CommonPrefix(k, asked.Prefix, asked.Delimiter)
		switch {
		case m.Keys[i].Skips && !grouped:
			return foci.Errorf(foci.Protocol, "key %q has no common prefix to skip", foci.Clip(k))
		case grouped && p == skipped:
			return foci.Errorf(foci.Protocol, "key %q is of a common prefix that was skipped", foci.Clip(k))
		case m.Keys[i].Skips:
			skipped = p
		}
		after = k
	}
	switch {
	case m.Until != "" && m.More:
		return next(m.Until, after, asked.Prefix)
	case m.More && len(m.Keys) == 0:
		return foci.Errorf(foci.Protocol, "an empty page of keys, and more to come")
	}
	return nil
}

// next validates one key, or the end of a page.
func next(key, after, prefix string) error {
	if key <= after || !strings.HasPrefix(key, prefix) {
		return foci.Errorf(foci.Protocol, "key %q was not asked for, or is out of order", foci.Clip(key))
	}
	return foci.ValidateKey(key)
}
