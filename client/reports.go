package client

import "github.com/foci-store/foci/report"

// NodeReport is the state of a node, as the node reports it.
// See [report.NodeReport] for the fields.
type NodeReport = report.NodeReport

// Protocols is a range of protocol versions.
// See [report.Protocols] for the fields.
type Protocols = report.Protocols

// KeyFingerprint identifies one generation of a master key.
// See [report.KeyFingerprint] for the fields.
type KeyFingerprint = report.KeyFingerprint

// BackendReport is the state of one backend, as its node reports it.
// See [report.BackendReport] for the fields.
type BackendReport = report.BackendReport

// Event is a state change that a node has logged.
// See [report.Event] for the fields.
type Event = report.Event

// ScrubReport is the scrub status of one backend.
// See [report.ScrubReport] for the fields.
type ScrubReport = report.ScrubReport

// BadRecord is a damaged record.
// See [report.BadRecord] for the fields.
type BadRecord = report.BadRecord

// CompactionReport is the compaction status of one backend.
// See [report.CompactionReport] for the fields.
type CompactionReport = report.CompactionReport

// ComparisonReport is the anti-entropy status of a pair of backends in different groups.
// See [report.ComparisonReport] for the fields.
type ComparisonReport = report.ComparisonReport

// CollectionReport is a node's part of a garbage collection.
// See [report.CollectionReport] for the fields.
type CollectionReport = report.CollectionReport

// MoveReport describes a range transfer, in which a backend takes over a part of its group's data.
// See [report.MoveReport] for the fields.
type MoveReport = report.MoveReport

// MeshStatus is the state of a process's links and channels.
// See [report.MeshStatus] for the fields.
type MeshStatus = report.MeshStatus

// RelayPath names the relay that a process would use for its next request to a node.
// See [report.RelayPath] for the fields.
type RelayPath = report.RelayPath

// LinkStatus is the state of a link to one peer.
// See [report.LinkStatus] for the fields.
type LinkStatus = report.LinkStatus

// ChannelStatus is the state of one channel slot of a link.
// See [report.ChannelStatus] for the fields.
type ChannelStatus = report.ChannelStatus

// Peer is the other end of a link or channel.
// See [report.Peer] for the fields.
type Peer = report.Peer

// RelayStatus counts the requests that a process relays.
// See [report.RelayStatus] for the fields.
type RelayStatus = report.RelayStatus

// ForwarderStatus counts the work of a node as a forwarder, which receives the content of a write once and
// sends copies to the other replicas.
// See [report.ForwarderStatus] for the fields.
type ForwarderStatus = report.ForwarderStatus

// SharesStatus is the usage of the resource limits that a process divides among principals.
// See [report.SharesStatus] for the fields.
type SharesStatus = report.SharesStatus

// ShareStatus is the usage of one limit, with its heaviest users.
// See [report.ShareStatus] for the fields.
type ShareStatus = report.ShareStatus

// ShareHolder is a principal that holds a part of a limit.
// See [report.ShareHolder] for the fields.
type ShareHolder = report.ShareHolder

// TableStatus is the health of the path to a node over one route table.
// See [report.TableStatus] for the fields.
type TableStatus = report.TableStatus

// ClassTable is the route table that a traffic class currently uses.
// See [report.ClassTable] for the fields.
type ClassTable = report.ClassTable

// PathsStatus has a process's route table settings, and the results of probing every node address in those
// tables.
// See [report.PathsStatus] for the fields.
type PathsStatus = report.PathsStatus

// PathProbe is the result of probing one address of a node.
// See [report.PathProbe] for the fields.
type PathProbe = report.PathProbe

// TxnStatus has the pending transactions and the transaction counters of a process.
// See [report.TxnStatus] for the fields.
type TxnStatus = report.TxnStatus

// TxnCounters count events of a process's transactions, since its start.
// See [report.TxnCounters] for the fields.
type TxnCounters = report.TxnCounters

// PendingTxn is a pending request from a transaction or query to one replica.
// See [report.PendingTxn] for the fields.
type PendingTxn = report.PendingTxn

// TraceStep is one step of an operation.
// See [report.TraceStep] for the fields.
type TraceStep = report.TraceStep

// Latencies is a histogram of durations.
// See [report.Latencies] for the fields.
type Latencies = report.Latencies

// ServedClass counts the requests of one class that a process has served since it started.
// See [report.ServedClass] for the fields.
type ServedClass = report.ServedClass

// ServedStatus counts the requests with one method, class and result that a process has served since it
// started.
// See [report.ServedStatus] for the fields.
type ServedStatus = report.ServedStatus
