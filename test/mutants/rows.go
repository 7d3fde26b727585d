package mutants

import "github.com/foci-store/foci/internal/core/mutant"

// row pairs a mutant with the test that must detect it.
type row struct {
	mutant mutant.Name
	pkg    string // package of the test, relative to the module root
	test   string // full name of the test
}

// rows is sorted by package, so that each package is built once.
var rows = []row{
	{mutant.HealthByPeer, "internal/core/link", "TestLinkStories"},
	{mutant.HastyReturn, "internal/core/link", "TestLinkStories"},
	{mutant.FirstTable, "internal/core/link", "TestLinkStories"},
	{mutant.EqualShares, "internal/core/link", "TestLinkStories"},
	{mutant.BadTableShares, "internal/core/link", "TestLinkStories"},
	{mutant.NewestMissed, "internal/storage/store", "TestMissedSinceWhen"},
	{mutant.VoidsUndelivered, "internal/core/quorum", "TestRepairDeliversVoids"},
	{mutant.VoidByClock, "internal/core/quorum", "TestVoidOfTheCurrentContent"},
	{mutant.GhostsStay, "internal/core/rangetransfer", "TestGhosts"},
	{mutant.EmptyVotes, "client", "TestEmptiedDirectory"},
	{mutant.ProtocolAsUnreachable, "client", "TestNoCommonProtocol"},
	{mutant.PrincipalShare, "internal/core/share", "TestPrincipalHoldsAnEighth"},
	{mutant.MembersReserve, "internal/core/share", "TestMembersQuarter"},
	{mutant.PrincipalShare, "internal/transport/mesh", "TestBytesPerPrincipal"},
	{mutant.MembersReserve, "internal/transport/mesh", "TestBytesForMembers"},
	{mutant.SeenBelieved, "internal/core/object", "TestSeenIsNoEvidence"},
	{mutant.RepairUnchecked, "internal/core/object", "TestRepairIsNoEvidence"},
	{mutant.ChunkTimeUnchecked, "internal/core/object", "TestChunkTimesAreChecked"},
	{mutant.SilenceIsNo, "internal/core/object", "TestSilenceIsNotNo"},
	{mutant.NamelessReplicas, "internal/core/quorum", "TestErrorsNameEachReplica"},
	{mutant.YoungHistory, "internal/core/compaction", "TestStories"},
	{mutant.VoidForgotten, "internal/core/compaction", "TestStories"},
	{mutant.BaseBeforeOlder, "internal/core/compaction", "TestStories"},
	{mutant.LastRemote, "internal/core/route", "TestSeedsOrderTables"},
	{mutant.AnyRouteIncarnation, "internal/core/route", "TestIncarnationBound"},
	{mutant.AnyRouteCounter, "internal/core/route", "TestCounterBound"},
	{mutant.RaisePastBound, "internal/core/route", "TestRaiseStaysInBounds"},
	{mutant.NeverOverdrawn, "internal/core/share", "TestBudget"},
	{mutant.AnyStoredIncarnation, "internal/node", "TestFarFutureStart"},
	{mutant.LogsComparedWhole, "internal/core/quorum", "TestRepairSkipsOlderAppends"},
	{mutant.WriterStats, "internal/core/quorum", "TestInline"},
	{mutant.TagUnchecked, "internal/core/listing", "TestStories"},
	{mutant.WitnessUnread, "internal/core/listing", "TestStories"},
	{mutant.WitnessOnly, "internal/core/listing", "TestStories"},
	{mutant.PagesUnbounded, "internal/core/listing", "TestStories"},
	{mutant.BroughtUnasked, "internal/core/quorum", "TestReaderThatMayNotWrite"},
	{mutant.ResendsFeed, "internal/cluster/peer", "TestResentReadsDoNotAddUp"},
	{mutant.QueueIsSilence, "internal/cluster/peer", "TestAnswerBehindAnotherIsAwaited"},
	{mutant.FailoverForgets, "internal/core/txn", "TestStories"},
	{mutant.StallIsFixed, "internal/core/txn", "TestStories"},
	{mutant.NewestMovesOnly, "internal/core/txn", "TestStories"},
	{mutant.WorkIsSilence, "internal/core/txn", "TestStories"},
	{mutant.EndlessWork, "internal/core/txn", "TestStories"},
	{mutant.EndlessLinger, "internal/cluster/peer", "TestHintForASilentReplica"},
	{mutant.NoSendWindow, "internal/core/txn", "TestStories"},
	{mutant.SlowIsMissed, "internal/core/operation", "TestStories"},
	{mutant.ArrivingIsLate, "internal/core/quorum", "TestAny"},
	{mutant.RestlessRelays, "internal/core/path", "TestPathStories"},
	{mutant.ManyProbes, "internal/core/path", "TestPathStories"},
	{mutant.LongChoice, "internal/core/path", "TestPathStories"},
	{mutant.TombstonesInDigest, "internal/core/digest", "TestLoneTombstone"},
	{mutant.HistoryInDigest, "internal/core/digest", "TestSumsDoNotDependOnTheOrder"},
	{mutant.ScrubsFreely, "internal/core/scrub", "TestStories"},
	{mutant.ScrubsPatiently, "internal/core/scrub", "TestStories"},
}
