package driver

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// The bounds of the options cache_size and max_dirty. They match the bounds that foci mount enforces.
const (
	minMountMemory display.Size = 4 << 20
	maxMountMemory display.Size = 1 << 40
)

// The keys of the publish context, which the controller passes to a node.
const (
	grantKey    = "grant"
	readOnlyKey = "readOnly"
)

// mountOptions is a parsed volume capability.
type mountOptions struct {
	readOnly, noExec bool
	// values holds the options for the mount process, by the name of their flag.
	values map[string]string
}

// parseCapability fails with InvalidArgument for everything that the driver would not honor.
func parseCapability(c *csi.VolumeCapability) (o mountOptions, err error) {
	switch mount := c.GetMount(); {
	case c == nil:
		return o, invalid("the request has no volume capability")
	case mount == nil:
		return o, invalid("a volume cannot be a block device: use the volume mode Filesystem")
	case mount.FsType != "" && mount.FsType != "foci":
		return o, invalid("the file system type %.80q is not supported: leave the type out, or use foci", mount.FsType)
	case mount.VolumeMountGroup != "":
		return o, invalid("a volume mount group is not supported: give the CSIDriver the fsGroupPolicy ReadWriteOnceWithFSType")
	}
	if o, err = parseMountFlags(c.GetMount().MountFlags); err != nil {
		return o, err
	}
	switch mode := c.GetAccessMode().GetMode(); mode {
	case csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER, csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER:
	case csi.VolumeCapability_AccessMode_SINGLE_NODE_READER_ONLY, csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY:
		o.readOnly = true
	default:
		return o, invalid("the access mode %v is not supported: use ReadWriteMany, ReadWriteOnce or ReadOnlyMany", mode)
	}
	return o, nil
}

func parseCapabilities(all []*csi.VolumeCapability) error {
	if len(all) == 0 {
		return invalid("the request has no volume capability")
	}
	for _, c := range all {
		if _, err := parseCapability(c); err != nil {
			return err
		}
	}
	return nil
}

// parseMountFlags accepts only options that cannot reach beyond the volume. An entry may list several options.
func parseMountFlags(flags []string) (mountOptions, error) {
	o := mountOptions{values: map[string]string{}}
	for _, list := range flags {
		for option := range strings.SplitSeq(list, ",") {
			if err := o.set(option); err != nil {
				name, _, _ := strings.Cut(option, "=") // The specification allows secrets in the values.
				return o, invalid("the mount option %.80q is refused: %v", name, err)
			}
		}
	}
	return o, nil
}

func (o *mountOptions) set(option string) error {
	name, value, hasValue := strings.Cut(option, "=")
	switch {
	case option == "ro", option == "rw":
		o.readOnly = option == "ro"
	case option == "noexec", option == "exec":
		o.noExec = option == "noexec"
	case slices.Contains([]string{"nosuid", "nodev", "noatime", "nodiratime", "allow_other"}, option): // These are always in effect.
	case option == "write_back":
		o.values["write-back"] = "true"
	case option == "sync_close": // This is the default. Existing volumes may have the option, because Kubernetes copies it from their storage class.
		delete(o.values, "write-back")
	case hasValue && name == "attr_timeout":
		timeout, err := display.ParseDuration(value)
		if err != nil || timeout < 0 {
			return errors.New("want a duration such as 5s, or 0")
		}
		o.values["attr-timeout"] = timeout.String()
	case hasValue && name == "max_stale":
		bound, err := display.ParseDuration(value)
		if err != nil || bound <= 0 || bound > volume.MaxStaleLimit {
			return errors.New("want a duration above 0 and up to 365d, such as 5m")
		}
		o.values["max-stale"] = bound.String()
	case hasValue && (name == "cache_size" || name == "max_dirty"):
		var size display.Size
		if err := size.Set(value); err != nil || size < minMountMemory || size > maxMountMemory {
			return fmt.Errorf("want a size from %v to %v", minMountMemory, maxMountMemory)
		}
		o.values[strings.ReplaceAll(name, "_", "-")] = fmt.Sprint(int64(size))
	default:
		return errors.New("the driver supports ro, noexec, write_back, attr_timeout=DURATION, max_stale=DURATION, cache_size=SIZE and max_dirty=SIZE")
	}
	return nil
}

// processFlags returns the flags of foci mount, in a fixed order.
func (o *mountOptions) processFlags() (flags []string) {
	if o.readOnly {
		flags = append(flags, "--read-only")
	}
	for _, name := range slices.Sorted(maps.Keys(o.values)) {
		if o.applies(name) {
			flags = append(flags, "--"+name+"="+o.values[name])
		}
	}
	return flags
}

// applies reports whether a flag suits the mount. One storage class can serve writable and read-only claims.
func (o *mountOptions) applies(flag string) bool {
	switch flag {
	case "write-back", "max-dirty":
		return !o.readOnly
	case "max-stale":
		return o.readOnly
	case "attr-timeout":
		return !o.readOnly || o.values["max-stale"] == ""
	}
	return true
}

// checkVolumeContext accepts only the attributes that Kubernetes adds. The driver defines none.
func checkVolumeContext(attributes map[string]string) error {
	if attributes["csi.storage.k8s.io/ephemeral"] == "true" {
		return invalid("inline volumes are not supported: use a PersistentVolumeClaim or a generic ephemeral volume")
	}
	for key := range attributes {
		if !strings.HasPrefix(key, "csi.storage.k8s.io/") && key != "storage.kubernetes.io/csiProvisionerIdentity" {
			return invalid("the volume attribute %.80q is not supported: remove it from the PersistentVolume", key)
		}
	}
	return nil
}

func checkCapacityRange(r *csi.CapacityRange) error {
	least, most := r.GetRequiredBytes(), r.GetLimitBytes()
	if least < 0 || most < 0 || most > 0 && least > most {
		return invalid("a capacity from %d to %d bytes is impossible", least, most)
	}
	return nil
}
