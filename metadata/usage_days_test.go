package metadata

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// lastDays writes the last days of a scope as LAYERS/PULLS, the oldest first.
func (k *keeper) lastDays(scope string, count int) string {
	k.t.Helper()
	days, err := k.UsageDays(k.t.Context(), scopeOf(scope))
	noError(k.t, err)
	var words []string
	for _, d := range days[max(0, len(days)-count):] {
		words = append(words, fmt.Sprint(d.Bytes/layerBytes, "/", d.Pulls))
	}
	return strings.Join(words, " ")
}

func (k *keeper) pullTimes(repository, digest string, times int) {
	k.t.Helper()
	for range times {
		k.CountPull("", repository, "", digest)
	}
	noError(k.t, k.FlushPulls(k.t.Context()))
}

func (k *keeper) dayRecords() int {
	return max(0, strings.Count(dump(k.t, k.machine, string(bucketUsageDays)), "\n")-1)
}

func TestDaysFollowPushesAndPulls(t *testing.T) {
	k := openKeeper(t, ServedLevel)
	a := k.image("team/deep/app", "a", "1")
	k.pullTimes("team/deep/app", a, 2)
	records := dump(t, k.machine, string(bucketUsageDays))
	k.image("team/deep/app", "b", "2")
	expect(t, "records after a day's second push", dump(t, k.machine, string(bucketUsageDays)), records)
	expect(t, "records of a repository, its project and the cluster", k.dayRecords(), 3)
	k.pass(2 * day)
	k.pullTimes("team/deep/app", a, 1)
	k.image("team/web", "c", "1")
	k.pullTimes("team/deep/app", a, 2)
	k.pass(day)
	noError(t, k.DeleteForever(t.Context(), "team/deep/app", "2", nil))
	expect(t, "repository", k.lastDays("team/deep/app", 5), "0/0 2/2 2/0 2/3 1/0")
	expect(t, "project", k.lastDays("team/**", 5), "0/0 2/2 2/0 3/3 2/0")
	expect(t, "cluster", k.lastDays("**", 5), "0/0 2/2 2/0 3/3 2/0")
	expect(t, "records", k.dayRecords(), 3+4+3)

	k.pass((DaysKept - 3) * day)
	expect(t, "records without the first day", k.dayRecords(), 4+3)
	expect(t, "the oldest days", k.lastDays("**", DaysKept)[:11], "2/0 3/3 2/0")
	k.pass(3 * day)
	expect(t, "records of a quiet cluster", k.dayRecords(), 0)
	expect(t, "its days", k.lastDays("**", DaysKept+1)+" ", strings.Repeat("2/0 ", DaysKept))
}

func TestRefusedPushesLeaveNoDay(t *testing.T) {
	k := openKeeper(t, ServedLevel)
	k.setPolicy("quotas: [{repositories: [app], bytes: 500}]")
	expectError(t, "a push beyond the quota", k.layer("app", "large"), ErrQuota)
	expect(t, "records", k.dayRecords(), 0)
}

func TestDaysOfANameThatIsUsedAgain(t *testing.T) {
	for _, pause := range []time.Duration{0, day} {
		k := openKeeper(t, ServedLevel)
		a := k.image("team/app", "a", "1")
		k.pass(day)
		k.pullTimes("team/app", a, 7)
		noError(t, k.DeleteForever(t.Context(), "team/app", "", nil))
		expect(t, "a repository that is gone", k.lastDays("team/app", 3), "0/0 0/0 0/0")
		expect(t, "the cluster", k.lastDays("**", 3), "0/0 1/0 0/7")
		k.pass(pause)
		k.image("team/app", "b", "1")
		expect(t, "the next repository of that name", k.lastDays("team/app", 3), "0/0 0/0 1/0")
		expect(t, "the next project", k.lastDays("team/**", 3), "0/0 0/0 1/0")
	}
}

func TestDaysBeforeAnUpgradeAreUnknown(t *testing.T) {
	for level := OldestLevel; level < daysLevel; level++ {
		k := openKeeper(t, level)
		k.image("app", "a", "1")
		k.advance(5 * day)
		raiseTo(t, k.Store, daysLevel)
		k.pass(day) // Coming from level 1, it counts what it has only now.
		k.advance(day)
		k.image("app", "b", "2")
		expect(t, "days", k.lastDays("app", DaysKept), map[uint32]string{1: "1/0 2/0", 2: "1/0 1/0 2/0"}[level])
	}
}

func TestDaysAfterAClockWasAhead(t *testing.T) {
	k := openKeeper(t, ServedLevel)
	a := k.image("app", "a", "1")
	k.advance(400 * day)
	k.image("app", "b", "2")
	k.pullTimes("app", a, 2)
	k.advance(day)
	k.image("new", "c", "1")
	k.pullTimes("app", a, 1)
	k.advance(-399 * day)
	_, err := k.propose(t.Context(), &proto.Command{Body: &proto.Command_Checkpoint{Checkpoint: &proto.Checkpoint{ClockUnixMs: k.now().UnixMilli()}}})
	noError(t, err)
	k.pass(0)
	expect(t, "repository", k.lastDays("app", 4), "0/0 1/0 1/0 2/3")
	expect(t, "new repository", k.lastDays("new", 2), "0/0 1/0")
	expect(t, "cluster", k.lastDays("**", 4), "0/0 1/0 1/0 3/3")
	k.pass(DaysKept * day)
	expect(t, "records", k.dayRecords(), 0)
}

func TestDaysComeBackFromABackup(t *testing.T) {
	for level, want := range map[uint32]string{ServedLevel: "0/0 1/4 2/0 2/0 2/1", historyLevel: "2/0 2/0 2/1"} {
		old, next := openKeeper(t, level), openKeeper(t, ServedLevel)
		old.pullTimes("app", old.image("app", "a", "1"), 4)
		old.advance(day)
		old.image("app", "b", "2")
		next.advance(3 * day)
		next.pullTimes("app", next.image("app", "a", "1"), 1) // with half of the repository there
		next.image("app", "b", "2")
		for range 2 {
			noError(t, ArchiveOf(old.machine).ExportTimes(t.Context(), func(part *proto.Import) error { return next.Import(t.Context(), part) }))
		}
		expect(t, fmt.Sprint("days from level ", level), next.lastDays("app", 5), want)
	}
}

func TestLargestBelow(t *testing.T) {
	k := openKeeper(t, ServedLevel)
	for repository, images := range map[string]int{"a": 1, "b/x": 2, "b/y": 2, "c": 3, "hidden/z": 5, "d": 2} {
		for i := range images {
			k.image(repository, fmt.Sprint(repository, i), fmt.Sprint(i))
		}
	}
	rows, complete, err := k.LargestBelow(t.Context(), "**", 3, func(scope string) bool { return scope != "hidden/**" })
	noError(t, err)
	var names []string
	for _, row := range rows {
		names = append(names, fmt.Sprint(row.Scope, "=", row.GetBytes()/layerBytes))
	}
	expect(t, "the largest", fmt.Sprint(names, complete), "[b/**=4 c=3 d=2] true")
}
