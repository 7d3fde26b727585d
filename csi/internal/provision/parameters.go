package provision

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// defaultRootMode lets a pod with any user ID write to a new volume.
const defaultRootMode = 0o777

// claimLabels are the parameters in which the provisioner names the claim. The record keeps them for administrators.
var claimLabels = []string{"csi.storage.k8s.io/pvc/name", "csi.storage.k8s.io/pvc/namespace", "csi.storage.k8s.io/pv/name"}

// ParseParameters converts the parameters of a storage class. It fails with Invalid for an unknown or malformed parameter.
func ParseParameters(parameters map[string]string) (volume.CreateOptions, error) {
	o := volume.CreateOptions{Mode: defaultRootMode}
	for _, key := range slices.Sorted(maps.Keys(parameters)) {
		if err := setParameter(&o, key, parameters[key]); err != nil {
			return o, &foci.Error{Kind: foci.Invalid, Msg: fmt.Sprintf("the parameter %.80q has the value %.80q", key, parameters[key]), Err: err, Fix: "correct the StorageClass"}
		}
	}
	return o, nil
}

func setParameter(o *volume.CreateOptions, key, value string) (err error) {
	if value == "" {
		return errors.New("want a value")
	}
	switch key {
	case "groups":
		o.Groups, err = parseGroups(value)
	case "replicas":
		if o.Replicas, err = strconv.Atoi(value); err != nil || o.Replicas < 1 || o.Replicas > foci.MaxGroups {
			return fmt.Errorf("want a number from 1 to %d", foci.MaxGroups)
		}
	case "erasure":
		o.Erasure = value
		_, err = layout.ParseErasure(value)
	case "compress":
		o.Compression, err = client.ParseCompression(value)
	case "encryptionKey":
		o.Encryption.Key = value
	case "leaseTTL":
		if o.TTL, err = display.ParseDuration(value); err != nil || o.TTL < volume.MinTTL || o.TTL > volume.MaxTTL {
			return fmt.Errorf("want a duration from %v to %v", volume.MinTTL, volume.MaxTTL)
		}
	case "trashGrace":
		if o.Grace, err = display.ParseDuration(value); err != nil || o.Grace < time.Millisecond {
			return errors.New("want a duration of at least 1ms")
		}
	case "rootMode":
		mode, err := strconv.ParseUint(value, 8, 12)
		if o.Mode = uint32(mode); err != nil || mode == 0 {
			return errors.New("want an octal mode from 0001 to 7777")
		}
	case "rootUID":
		o.UID, err = parseOwner(value)
	case "rootGID":
		o.GID, err = parseOwner(value)
	default:
		if !slices.Contains(claimLabels, key) {
			return errors.New("the driver supports only replicas, groups, erasure, compress, encryptionKey, leaseTTL, trashGrace, rootMode, rootUID and rootGID")
		}
	}
	return err
}

func parseOwner(text string) (uint32, error) {
	id, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, errors.New("want a numeric ID below 2147483648")
	}
	return uint32(id), nil
}

func parseGroups(text string) (groups []foci.Group, err error) {
	for field := range strings.SplitSeq(text, ",") {
		n, err := strconv.ParseUint(strings.TrimSpace(field), 10, 32)
		group := foci.Group(n)
		if err != nil || n == 0 || uint64(group) != n || slices.Contains(groups, group) {
			return nil, errors.New("want different group numbers, such as 1,2,3")
		}
		groups = append(groups, group)
	}
	return groups, nil
}
