package foci

// Forwarding selects how the content of a write reaches its replicas. A client either sends the content
// to each replica, or sends it once, to a replica that forwards it to the others. In both cases each
// replica checks the client's rights and acknowledges the write itself.
type Forwarding uint8

// The forwarding modes.
const (
	ForwardAuto   Forwarding = iota // forward large content, unless the replicas are reached over loopback
	ForwardAlways                   // forward all content, whenever a replica can forward it
	ForwardNever                    // send all content to each replica
)

var forwardingNames = [...]string{"auto", "always", "never"}

// String returns the name used in configuration and output.
func (f Forwarding) String() string {
	if int(f) < len(forwardingNames) {
		return forwardingNames[f]
	}
	return "unknown"
}

// MarshalText encodes the mode as its name.
func (f Forwarding) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// UnmarshalText parses the name of a mode: auto, always or never.
func (f *Forwarding) UnmarshalText(t []byte) error {
	for i, name := range forwardingNames {
		if name == string(t) {
			*f = Forwarding(i)
			return nil
		}
	}
	return Errorf(Invalid, "forwarding mode %q: want auto, always or never", Clip(string(t)))
}
