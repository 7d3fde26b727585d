package layout

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
)

// Limits on a layout's encoded size and contents, in addition to the limits in
// package foci.
const (
	MaxSize    = 16 << 20 // bytes of JSON
	MaxBuckets = 100_000  // explicitly created buckets, including removed ones
	MaxNameLen = 63       // maximum length of a cluster or node name
	MaxDirLen  = 1024
)

// stored is the encoded form of a layout.
type stored struct {
	Cluster       string        `json:"cluster"`
	Epoch         foci.Epoch    `json:"epoch"`
	DefaultGroups []foci.Group  `json:"default_groups"`
	Nodes         []Node        `json:"nodes"`
	Backends      []Backend     `json:"backends"`
	Buckets       Buckets       `json:"buckets,omitempty"`
	Keepers       []foci.NodeID `json:"keepers,omitempty"`
	Moves         Moves         `json:"moves,omitempty"`
	Since         foci.Epoch    `json:"since,omitempty"`
	Recent        []Switch      `json:"recent,omitempty"`
	Lineage       foci.Birth    `json:"lineage,omitzero"`
	Ended         []Ended       `json:"ended,omitempty"`
	History       []Event       `json:"history,omitempty"`

	StoredFormat
	DataKeys DataKeys `json:"data_keys,omitempty"`
	Gateways Gateways `json:"gateways,omitzero"`

	Regroup    *Regroup   `json:"regroup,omitempty"`
	Regrouped  foci.Epoch `json:"regrouped,omitempty"`
	Renumbered foci.Epoch `json:"renumbered,omitempty"`

	DefaultErasure *Placement `json:"default_erasure,omitempty"`

	Policy      *HealingPolicy `json:"healing,omitempty"`
	Maintenance []Maintenance  `json:"maintenance,omitempty"`
	Vacancies   []Vacancy      `json:"vacancies,omitempty"`

	Dropping []string `json:"dropping,omitempty"`
	// PackedBuckets replaces Buckets in a full layout. It holds their JSON, compressed with DEFLATE.
	PackedBuckets []byte `json:"packed_buckets,omitempty"`

	AcceptedRisks AcceptedRisks `json:"accepted_risks,omitempty"`
	Automatic     *Automatic    `json:"automatic,omitempty"`

	DefaultCompression Compression `json:"default_compression,omitempty"`
	DefaultEncryption  string      `json:"default_encryption,omitempty"`

	PrefixQuotas PrefixQuotas `json:"prefix_quotas,omitempty"`

	Revocations Revocations `json:"revocations,omitempty"`

	Recovery *Recovery `json:"recovery_key,omitempty"`
}

func newStored(l *Layout) *stored {
	return &stored{
		Cluster: l.Cluster, Epoch: l.Epoch, DefaultGroups: l.DefaultGroups, Nodes: l.Nodes, Backends: l.Backends, Buckets: l.Buckets,
		Keepers: l.Keepers, Moves: l.Moves, Since: l.Since, Recent: l.Recent, Gateways: l.Gateways,
		Lineage: l.Lineage, Ended: l.Ended, History: l.History, StoredFormat: l.storedFormat(), DataKeys: l.DataKeys,
		Regroup: l.Regroup, Regrouped: l.Regrouped, Renumbered: l.Renumbered, DefaultErasure: l.DefaultErasure,
		Policy: l.Policy, Maintenance: l.Maintenance, Vacancies: l.Vacancies, Dropping: l.Dropping, AcceptedRisks: l.AcceptedRisks,
		Automatic: l.Automatic, DefaultCompression: l.DefaultCompression, PrefixQuotas: l.PrefixQuotas, Revocations: l.Revocations,
		DefaultEncryption: l.DefaultEncryption,
		Recovery:          l.Recovery,
	}
}

// UnmarshalJSON makes package json decode a layout with [Parse].
func (l *Layout) UnmarshalJSON(b []byte) error {
	parsed, err := Parse(b)
	if err != nil {
		return err
	}
	*l = *parsed
	return nil
}

// Marshal encodes the layout as JSON for files and for the wire. It indents only a small layout. It fails with TooLarge if
// the result exceeds [MaxSize].
func (l *Layout) Marshal() ([]byte, error) { return indentSmall(l.MarshalJSON()) }

// maxIndented is the size of the largest layout that is indented for human readers. Every change writes the layout to
// several files, and indentation would double the size of each.
const maxIndented = 256 << 10

func indentSmall(compact []byte, err error) ([]byte, error) {
	if err != nil || len(compact) > maxIndented {
		return compact, err
	}
	var indented bytes.Buffer
	if err := json.Indent(&indented, compact, "", " "); err != nil {
		return nil, foci.Errorf(foci.Internal, "encoding the layout: %w", err)
	}
	return indented.Bytes(), nil
}

// Parse decodes and validates the output of Marshal. It rejects unknown fields, trailing text and
// lists that exceed their limits.
func Parse(b []byte) (*Layout, error) {
	if len(b) > MaxSize {
		return nil, foci.Errorf(foci.TooLarge, "layout of %d bytes, want at most %d", len(b), MaxSize)
	}
	var f file
	if err := decodeStrict(b, &f); err != nil {
		return nil, parseError(b, err)
	}
	if err := f.unpack(); err != nil {
		return nil, invalid("packed_buckets", err)
	}
	l := &Layout{
		Cluster:  f.Cluster,
		Timeline: Timeline{Epoch: f.Epoch, Lineage: f.Lineage, Ended: f.Ended, History: f.History},
		Members:  Members{Nodes: make([]Node, len(f.Nodes)), Backends: make([]Backend, len(f.Backends)), Keepers: f.Keepers},
		Moves:    Moves(f.Moves),
		Switches: Switches{Since: f.Since, Recent: f.Recent},
		Catalog: Catalog{
			DefaultGroups: f.DefaultGroups, DefaultErasure: f.DefaultErasure.placement(), Buckets: Buckets(f.Buckets),
			Regroup: f.Regroup.regroup(), Regrouped: f.Regrouped, Renumbered: f.Renumbered, Dropping: f.Dropping,
			DefaultCompression: f.DefaultCompression, DefaultEncryption: f.DefaultEncryption, PrefixQuotas: f.PrefixQuotas,
		},
		DataKeys: DataKeys(f.DataKeys),
		Gateways: f.Gateways,
		Recovery: f.Recovery,
		Healing:  Healing{Policy: f.Policy, Maintenance: f.Maintenance, Vacancies: f.Vacancies},

		AcceptedRisks: AcceptedRisks(f.AcceptedRisks),
		Revocations:   Revocations(f.Revocations),
		Automatic:     f.Automatic,
		Unmigrated:    f.unmigrated(),
	}
	for i, n := range f.Nodes {
		l.Nodes[i] = Node{ID: n.ID, Name: n.Name, Addrs: n.Addrs, Leaving: n.Leaving, Place: n.Place, SparedAt: n.SparedAt}
	}
	for i, b := range f.Backends {
		l.Backends[i] = Backend{ID: b.ID, Node: b.Node, Group: b.Group, Weight: b.Weight, Dir: b.Dir, Points: b.Points, Birth: b.Birth, DiskFields: b.DiskFields}
	}
	if err := l.Validate(); err != nil {
		return nil, err
	}
	return l, nil
}

// file has the same fields as the type stored, but limits the length of its lists, so that a small malicious input
// cannot allocate much memory. For example, "{}," takes three bytes but decodes to a Node of about a hundred bytes.
type file struct {
	Cluster       string      `json:"cluster"`
	Epoch         foci.Epoch  `json:"epoch"`
	DefaultGroups groupList   `json:"default_groups"`
	Nodes         nodeList    `json:"nodes"`
	Backends      backendList `json:"backends"`
	Buckets       bucketMap   `json:"buckets"`
	Keepers       keeperList  `json:"keepers"`
	Moves         moveList    `json:"moves"`
	Since         foci.Epoch  `json:"since"`
	Recent        switchList  `json:"recent"`
	Lineage       foci.Birth  `json:"lineage"`
	Ended         endedList   `json:"ended"`
	History       eventList   `json:"history"`

	StoredFormat
	DataKeys keyList  `json:"data_keys"`
	Gateways Gateways `json:"gateways"`

	Regroup    *fileRegroup `json:"regroup"`
	Regrouped  foci.Epoch   `json:"regrouped"`
	Renumbered foci.Epoch   `json:"renumbered"`

	DefaultErasure *filePlacement `json:"default_erasure"`

	Policy      *HealingPolicy  `json:"healing"`
	Maintenance maintenanceList `json:"maintenance"`
	Vacancies   vacancyList     `json:"vacancies"`

	Dropping      droppingList `json:"dropping"`
	PackedBuckets []byte       `json:"packed_buckets"`
	AcceptedRisks riskList     `json:"accepted_risks"`
	Automatic     *Automatic   `json:"automatic"`

	DefaultCompression Compression `json:"default_compression"`
	DefaultEncryption  string      `json:"default_encryption"`

	PrefixQuotas PrefixQuotas `json:"prefix_quotas"`

	Revocations revocationList `json:"revocations"`

	Recovery *Recovery `json:"recovery_key"`
}

type fileNode struct {
	ID    foci.NodeID `json:"id"`
	Name  string      `json:"name"`
	Addrs addrList    `json:"addrs"`

	Leaving bool  `json:"leaving"`
	Place   Place `json:"place"`

	SparedAt foci.Epoch `json:"spared_at"`
}

type fileBackend struct {
	ID     foci.BackendID `json:"id"`
	Node   foci.NodeID    `json:"node"`
	Group  foci.Group     `json:"group"`
	Weight uint32         `json:"weight"`
	Dir    string         `json:"dir"`
	Points pointList      `json:"points"`
	Birth  foci.Birth     `json:"birth"`
	DiskFields
}

type (
	groupList   []foci.Group
	nodeList    []fileNode
	backendList []fileBackend
	addrList    []route.Address
	pointList   []Point
)

func (l *groupList) UnmarshalJSON(b []byte) error {
	// Every bucket has such a list, and most are too short to exceed the limit, so they need no decoder of their own.
	if len(b) <= 2*foci.MaxGroups && json.Unmarshal(b, (*[]foci.Group)(l)) == nil {
		return nil
	}
	return decodeList(b, (*[]foci.Group)(l), foci.MaxGroups, "groups")
}

func (l *nodeList) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]fileNode)(l), foci.MaxNodes, "nodes")
}

func (l *backendList) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]fileBackend)(l), foci.MaxBackends, "backends")
}

func (l *addrList) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]route.Address)(l), foci.MaxAddrs, "addresses")
}

func (l *pointList) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]Point)(l), foci.MaxPoints, "points")
}

// decodeList reads a JSON list element by element and stops above its limit.
func decodeList[T any](b []byte, out *[]T, limit int, subject string) error {
	return decodeInto(b, out, limit, subject, func(v T) (T, error) { return v, nil })
}

// decodeInto is like decodeList, but for elements whose JSON form F differs from their type T.
func decodeInto[F, T any](b []byte, out *[]T, limit int, subject string, convert func(F) (T, error)) error {
	d := strict(b)
	t, err := d.Token()
	if err != nil {
		return err
	}
	if t == nil {
		*out = nil
		return nil
	}
	if t != json.Delim('[') {
		return foci.Errorf(foci.Invalid, "%s: want a list", subject)
	}
	list := []T{}
	var v, zero F // One allocation serves all elements.
	for d.More() {
		if len(list) == limit {
			return foci.Errorf(foci.TooLarge, "more than %d %s", limit, subject)
		}
		v = zero
		err := d.Decode(&v)
		if err == nil {
			var element T
			element, err = convert(v)
			list = append(list, element)
		}
		if err != nil {
			return invalid(fmt.Sprintf("%s[%d]", subject, len(list)), err)
		}
	}
	*out = list
	return nil
}

func strict(b []byte) *json.Decoder {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d
}

func decodeStrict(b []byte, v any) error {
	d := strict(b)
	if err := d.Decode(v); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return foci.Errorf(foci.Invalid, "unexpected text after the end of the layout")
	}
	return nil
}

// invalid adds context to a decoding error. A foci.Error keeps its kind; any
// other error is bad JSON and becomes Invalid.
func invalid(where string, err error) error {
	kind := foci.Invalid
	if e, ok := errors.AsType[*foci.Error](err); ok {
		kind = e.Kind
	}
	return foci.Errorf(kind, "%s: %w", where, err)
}
