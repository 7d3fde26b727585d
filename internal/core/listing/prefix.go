package listing

import (
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// CommonPrefix returns the common prefix under which a key is grouped. It returns false if
// the key is listed by itself.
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

// Behind returns a string that sorts after every key with the prefix and before all greater
// keys. It relies on UTF-8 never containing the byte 0xff. A prefix of the maximum key length
// is returned unchanged.
func Behind(prefix string) string {
	if len(prefix) >= foci.MaxKeyLen {
		return prefix
	}
	return prefix + "\xff"
}

// Check validates a backend's response to a list request. Keys that do not ascend from the
// requested position would make the listing loop.
func Check(m *wire.ListReply, asked *wire.List) error {
	if m.Epoch != asked.Epoch {
		return foci.Errorf(foci.Protocol, "received keys of epoch %d, but requested epoch %d", m.Epoch, asked.Epoch)
	}
	if m.Omitted && asked.Mode&wire.ListMayOmit == 0 {
		return foci.Errorf(foci.Protocol, "received a page without the requested tombstones")
	}
	after, skipped := asked.After, ""
	for i := range m.Keys {
		k := m.Keys[i].Key
		if err := checkKey(k, after, asked.Prefix); err != nil {
			return err
		}
		p, grouped := CommonPrefix(k, asked.Prefix, asked.Delimiter)
		switch {
		case m.Keys[i].Skips && !grouped:
			return foci.Errorf(foci.Protocol, "key %q has no common prefix to skip", foci.Clip(k))
		case grouped && p == skipped:
			return foci.Errorf(foci.Protocol, "key %q belongs to a common prefix that was skipped", foci.Clip(k))
		case m.Keys[i].Skips:
			skipped = p
		}
		after = k
	}
	switch {
	case m.Until != "" && m.More:
		return checkKey(m.Until, after, asked.Prefix)
	case m.More && len(m.Keys) == 0:
		return foci.Errorf(foci.Protocol, "received an empty page of keys that is not the last page")
	}
	return nil
}

// checkKey validates one key, or the end of a page.
func checkKey(key, previous, prefix string) error {
	if key <= previous || !strings.HasPrefix(key, prefix) {
		return foci.Errorf(foci.Protocol, "key %q was not requested, or is out of order", foci.Clip(key))
	}
	return foci.ValidateKey(key)
}
