package clustercmd_test

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/testing/clitest"
)

// Every code of package doctor needs an entry in one of the two tables of this file. Add a new code to the first table.

// provenBy names the test that provokes each code, takes the printed step, and sees the finding end. That test fails
// unless [noteFindings] has seen the finding appear and end.
var provenBy = map[doctor.Code]string{
	doctor.NodeDown:             "TestHealingWaitsForMaintenance",
	doctor.WrongClock:           "TestDoctorNamesClockThatIsDaysOff/48h0m0s",
	doctor.LoneTable:            "TestOddRouteTablesAreAccepted",
	doctor.NodeUnreachable:      "TestOddRouteTablesAreAccepted",
	doctor.ClassTable:           "TestOddRouteTablesAreAccepted",
	doctor.DiskSlow:             "TestSlowDiskAsAdvised",
	doctor.ConversionPaused:     "TestPausedConversionAsAdvised",
	doctor.ZoneCrowded:          "TestCrowdedZoneAsAdvised",
	doctor.BackupIncomplete:     "TestBackupWithoutAMasterKeyIsIncomplete",
	doctor.KeepersDown:          "TestRemedies/lost_keepers",
	doctor.KeeperNotVoting:      "TestRemedies/damaged_keepers",
	doctor.LayoutLost:           "TestLostLayoutAsAdvised",
	doctor.DiskOut:              "TestRemedies/emptied_directory",
	doctor.DiskOpening:          "TestOpeningDiskAsAdvised",
	doctor.DiskHung:             "TestRemedies/hung_disk",
	doctor.DiskReadOnly:         "TestRemedies/failed_disk",
	doctor.DiskFull:             "TestRemedies/full_disk",
	doctor.DiskFilledByOthers:   "TestOtherFilesAsAdvised",
	doctor.DiskNearlyFull:       "TestFullLimitAsAdvised",
	doctor.DiskFailing:          "TestFailingDiskAsAdvised",
	doctor.RecordsDamaged:       "TestRemedies/damaged_record",
	doctor.ScrubLate:            "TestLateScrubAsAdvised",
	doctor.IndexMisplaced:       "TestCommandsWhileABackendOpens",
	doctor.IndexWrong:           "TestWrongIndexAsAdvised",
	doctor.IndexDirectoryFull:   "TestFullDirectoriesAsAdvised",
	doctor.NodeDirectory:        "TestFullDirectoriesAsAdvised",
	doctor.DiskGrowing:          "TestGrowthAsAdvised/larger_disk",
	doctor.ShardsLost:           "TestLostShardsAsAdvised",
	doctor.ObjectsInDoubt:       "TestObjectInDoubtAsAdvised",
	doctor.ReplicasOutOfSync:    "TestOutOfSyncAsAdvised",
	doctor.MoveStuck:            "TestRemedies/two_lost_disks",
	doctor.HealingBlocked:       "TestStuckPlacementAsAdvised",
	doctor.DiskVacant:           "TestVacantBackendIsRefilledAsAdvised",
	doctor.DiskReturned:         "TestReturnedDiskIsErasedLast",
	doctor.GroupUnused:          "TestGrowAsAdvised",
	doctor.LowRedundancy:        "TestAutomaticRedundancyAsAdvised/one_replica",
	doctor.NodeCrowded:          "TestCrowdedNodeAsAdvised",
	doctor.MachineCrowded:       "TestAutomaticRedundancyAsAdvised/third_machine",
	doctor.SpreadUnfinished:     "TestGiveUpASpreadAsAdvised",
	doctor.WeightsUnfit:         "TestUnfitWeightsAsAdvised/weight",
	doctor.ChoiceOpen:           "TestOpenChoiceAsAdvised",
	doctor.CertificateExpiring:  "TestStoredExpiriesAsAdvised",
	doctor.S3CertificateExpired: "TestServedCertificatesAsAdvised",
	doctor.CredentialExpiring:   "TestStoredExpiriesAsAdvised",
	doctor.KeyFileInvalid:       "TestBrokenKeyFilesAsAdvised",
	doctor.MasterKeyMissing:     "TestMissingMasterKeyAsAdvised",
	doctor.DenyListInvalid:      "TestBrokenKeyFilesAsAdvised",
	doctor.RestartWouldFail:     "TestBrokenConfigurationAsAdvised",
	doctor.RestoreUnfinished:    "TestUnfinishedRestoreAsAdvised",
	doctor.RestoreTrial:         "TestHeldAccessAsAdvised",
	doctor.AccessHeld:           "TestHeldAccessAsAdvised",
	doctor.JobStuck:             "TestLapsedAlertsAsAdvised",
	doctor.JobPaused:            "TestLapsedMirrorAsAdvised",
	doctor.MirrorLagging:        "TestLapsedMirrorAsAdvised",
	doctor.BackupFailing:        "TestLostBackupsAsAdvised",
	doctor.BackupDamaged:        "TestLostBackupsAsAdvised",
	doctor.BackupVanished:       "TestLostBackupsAsAdvised",
	doctor.AccessLogBroken:      "TestEndedAccessLogsAsAdvised",
	doctor.ACLCoversObjects:     "TestOldBucketACLAsAdvised",
	doctor.PrefixQuotaFull:      "TestNearlyFullQuotaAsAdvised",
	doctor.BucketQuotaFull:      "TestNearlyFullQuotaAsAdvised",
	doctor.RetentionUnlimited:   "TestLongRetentionsAsAdvised",
}

// provenElsewhere names the package and the function that do the same, but examine the output of foci doctor by themselves.
var provenElsewhere = map[doctor.Code]string{
	doctor.AddressUnreachable: "test/lab TestDoctor",
	doctor.PacketsLost:        "test/lab TestDoctor",
	doctor.ProxyUnlisted:      "internal/cli/clustercmd TestUnlistedProxyAsAdvised",
	doctor.LayoutOutdated:     "internal/cli/clustercmd TestStuckNodeIsRemovedAsAdvised",
	doctor.ShardsMissing:      "internal/cli/clustercmd TestLostShardsAsAdvised",
	doctor.ChangeStuck:        "internal/cli/clustercmd TestStuckChange",
	doctor.ChangeForbidden:    "test/server TestForbiddenConversionAsAdvised",
	doctor.NoRoomToRebuild:    "internal/cli/clustercmd TestOutgrownRoomAsAdvised",
	doctor.KeepersCrowded:     "internal/cli/clustercmd TestSpreadSurvivesTheLossOfEachMachine",
	doctor.SecretLocked:       "internal/cli/clustercmd TestRestoreWithAnotherClusterKey",
	doctor.JobRestored:        "internal/cli/clustercmd TestRestoredJobsAsAdvised",
	doctor.BackupLate:         "internal/cli/clustercmd TestLateBackupAsAdvised",
	doctor.SnapshotsFailing:   "internal/cli TestFailingScheduleIsReported",
	doctor.BackupUnlocked:     "internal/cli/clustercmd TestUnlockedBackupAsAdvised",
	doctor.BackupNeverRemoved: "internal/cli/clustercmd TestBackupsWithoutTheRightToDelete",
	doctor.BackupPlain:        "internal/cli/clustercmd TestPlainBackupsAsAdvised",
	doctor.RecoveryKeyClassic: "internal/cli/clustercmd TestClassicRecoveryKeyAsAdvised",
	doctor.BackupUnsafe:       "test/deploy TestBackupsThatProtectNothing",
	doctor.Unavailable:        "internal/cli/clustercmd TestUnexplainedOutageAsAdvised",
	doctor.FileLimitLow:       "test/deploy TestLowFileLimitAsAdvised",
	doctor.VersionsDiffer:     "test/deploy TestUnfinishedUpgradeAsAdvised",
	doctor.DiskShared:         "test/deploy TestPartsOfOneDevice",
	doctor.StorageUncertain:   "test/deploy TestAnonymousVolume",
	doctor.HistoryKept:        "test/lab/upgrade keepsHistory",
}

func TestEveryCodeHasATest(t *testing.T) {
	for _, e := range doctor.Catalog {
		place := provenElsewhere[e.Code]
		if name, _, _ := strings.Cut(provenBy[e.Code], "/"); name != "" {
			place = "internal/cli/clustercmd " + name
		}
		dir, function, _ := strings.Cut(place, " ")
		files, _ := filepath.Glob(filepath.Join(root, dir, "*_test.go"))
		declares := func(file string) bool {
			return strings.Contains(string(clitest.ReadFile(t, file)), "\nfunc "+function+"(")
		}
		if place == "" || !slices.ContainsFunc(files, declares) {
			t.Errorf("the finding %s has no test %q: write a test that follows its step, and add that test to provenBy", e.Code, place)
		}
	}
}

// root is the module's directory. It is absolute, because some tests change the working directory.
var root, _ = filepath.Abs("../../..")

// progress maps the name of a test to its codes. A code's value is true once a finding with that code has ended.
var progress sync.Map

// noteFindings records one result of foci doctor, for the check of [provenBy] at the end of the test.
func noteFindings(t *testing.T, found []doctor.Finding) {
	value, isKnown := progress.LoadOrStore(t.Name(), map[doctor.Code]bool{})
	hasEnded := value.(map[doctor.Code]bool)
	if !isKnown {
		t.Cleanup(func() {
			progress.Delete(t.Name())
			for code, name := range provenBy {
				if name == t.Name() && !hasEnded[code] && !t.Failed() {
					t.Errorf("the test has not seen the finding %s appear and end", code)
				}
			}
		})
	}
	for code := range hasEnded {
		if !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Code == code }) {
			hasEnded[code] = true
		}
	}
	for i := range found {
		if _, isSeen := hasEnded[found[i].Code]; !isSeen {
			hasEnded[found[i].Code] = false
		}
	}
}

// awaitCode waits for a finding with the code, and returns that finding.
func awaitCode(t *testing.T, code doctor.Code, flags ...string) doctor.Finding {
	t.Helper()
	hasCode := func(f doctor.Finding) bool { return f.Code == code }
	found := awaitFindings(t, "the finding "+string(code), func(found []doctor.Finding) bool { return slices.ContainsFunc(found, hasCode) }, flags...)
	return found[slices.IndexFunc(found, hasCode)]
}

func awaitEnd(t *testing.T, code doctor.Code, flags ...string) {
	t.Helper()
	awaitFindings(t, "the end of the finding "+string(code), func(found []doctor.Finding) bool {
		return !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Code == code })
	}, flags...)
}

// endByHand waits for a finding whose recommended step contains the advice, calls standIn, and waits for the finding's end.
func endByHand(t *testing.T, code doctor.Code, advice string, standIn func(), flags ...string) {
	t.Helper()
	if f := awaitCode(t, code, flags...); !strings.Contains(f.Steps[0].Text, advice) {
		t.Fatalf("the steps are %q, want %q first", f.Remedy, advice)
	}
	standIn()
	awaitEnd(t, code, flags...)
}
