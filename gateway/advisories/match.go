package advisories

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

const (
	// rememberedVersions is for how many versions of packages a Matcher keeps the answer, and rememberedFlaws how many flaws these
	// may have together.
	rememberedVersions = 32_768
	rememberedFlaws    = 65_536
	// maxExamples is how many packages a gap names.
	maxExamples = 5
)

// Matcher compares packages with one feed. It is safe for concurrent use.
type Matcher struct {
	*Feed
	open func(context.Context, Table) (io.ReaderAt, error)
	// tables are in the order of the feed's.
	tables []lazyTable

	mu    sync.Mutex // guards flaws, and changes of known
	known *lru.Cache[question, answer]
	flaws int
}

// lazyTable is opened when it is first needed.
type lazyTable struct {
	// turn has room for the one caller that may look at table.
	turn  chan struct{}
	table *table
}

// question is a version of a package, and the tables to look in.
type question struct {
	tables, name, version string
	// guessed says that the group in a name of Maven may be another.
	guessed bool
	// chiseled says that name is that of a binary package, whose source is unknown.
	chiseled bool
	// module is that of rpm, and subpackage a name that records may have in place of the origin's.
	module, subpackage string
	// architecture is set only where records differ by it.
	architecture string
}

type answer struct {
	// flaws have the fields of findings that don't depend on the image. They are shared, and must not be changed.
	flaws []vulnerabilities.Finding
	// unreadable says that the version can't be compared.
	unreadable bool
	// named says that the tables have a record of the package, and lost is the id of one that can't be used.
	named bool
	lost  string
}

// NewMatcher returns a matcher that calls open for each table when a package first needs it, and again after a failure.
func NewMatcher(feed *Feed, open func(context.Context, Table) (io.ReaderAt, error)) *Matcher {
	m := &Matcher{Feed: feed, open: open, tables: make([]lazyTable, len(feed.Tables))}
	for i := range m.tables {
		m.tables[i].turn = make(chan struct{}, 1)
	}
	m.known, _ = lru.NewWithEvict(rememberedVersions, func(_ question, a answer) { m.flaws -= len(a.flaws) }) // fails only for a size of 0
	return m
}

// Match fills in a report's findings and says what they cover. The findings' aliases are shared, and must not be changed.
// Errors: ErrDamaged, and those of open.
func (m *Matcher) Match(ctx context.Context, system *packages.System, all []packages.Package, report *vulnerabilities.Report) error {
	c := comparison{Matcher: m, report: report, targets: map[packages.Type]target{}, used: map[string]bool{}, outside: map[string]bool{}}
	c.findTargets(system, all)
	for _, ofSystem := range []bool{true, false} { // Owners come before what they own.
		for i := range all {
			if all[i].Type.OfSystem() != ofSystem {
				continue
			}
			if err := c.add(ctx, &all[i]); err != nil {
				return err
			}
		}
	}
	report.Tables = m.datesOf(c.used)
	slices.SortStableFunc(report.Findings, func(a, b vulnerabilities.Finding) int {
		if a.Severity != b.Severity {
			return cmp.Compare(b.Severity.Rank(), a.Severity.Rank())
		}
		return cmp.Compare(a.ID, b.ID)
	})
	return nil
}

// datesOf returns the dates of the tables of some targets.
func (m *Matcher) datesOf(used map[string]bool) (dates []vulnerabilities.TableDate) {
	for _, tables := range slices.Sorted(maps.Keys(used)) {
		for name := range strings.SplitSeq(tables, "\n") {
			listed := slices.ContainsFunc(dates, func(d vulnerabilities.TableDate) bool { return d.Name == name })
			if i, found := m.find(name); found && !listed {
				dates = append(dates, vulnerabilities.TableDate{Name: name, Date: m.Tables[i].Date})
			}
		}
	}
	return dates
}

// ask returns the flaws of a version. Most images share most of theirs with others.
func (m *Matcher) ask(ctx context.Context, in *ecosystem, q question) (answer, error) {
	if known, ok := m.known.Get(q); ok {
		return known, nil
	}
	found, err := m.lookUp(ctx, in, q)
	if err != nil {
		return found, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if there, _ := m.known.ContainsOrAdd(q, found); !there {
		m.flaws += len(found.flaws)
	}
	for m.flaws > rememberedFlaws {
		m.known.RemoveOldest()
	}
	return found, nil
}

func (m *Matcher) lookUp(ctx context.Context, in *ecosystem, q question) (answer, error) {
	text := in.installed(q.name, q.version)
	version, err := in.parse(text)
	if err != nil {
		return answer{unreadable: true}, nil //nolint:nilerr // It is the answer.
	}
	var tables []*table
	for name := range strings.SplitSeq(q.tables, "\n") {
		t, err := m.table(ctx, name)
		if err != nil {
			return answer{}, err
		}
		tables = append(tables, t)
	}
	others, err := q.otherNames(tables)
	if err != nil {
		return answer{}, err
	}
	all := flaws{ecosystem: in, text: text, module: q.module, version: version, byID: map[string]*flaw{}, paidFor: map[string]bool{}}
	var read []entry
	for _, t := range tables {
		for _, name := range append([]string{q.name}, others...) {
			entries, err := t.entries(in.key(name), q.guessed && name == q.name)
			if err != nil {
				return answer{}, err
			}
			entries = forArchitecture(entries, q.architecture)
			read = append(read, entries...)
			for i := range entries {
				if name != q.name {
					entries[i].otherName = name
				}
				all.add(t.name, &entries[i])
			}
		}
	}
	return answer{flaws: all.findings(), named: len(read) > 0, lost: lostRecord(read)}, nil
}

// otherNames returns those under which records may have the package too.
func (q question) otherNames(tables []*table) ([]string, error) {
	switch {
	case q.guessed:
		return withGroupInName(q.name), nil
	case q.chiseled:
		return sourcesOf(q.name, tables)
	case q.subpackage != "":
		return []string{q.subpackage}, nil
	}
	return nil, nil
}

// table returns one that the feed has.
func (m *Matcher) table(ctx context.Context, name string) (*table, error) {
	i, _ := m.find(name)
	lazy := &m.tables[i]
	select {
	case lazy.turn <- struct{}{}:
		defer func() { <-lazy.turn }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if lazy.table != nil {
		return lazy.table, nil
	}
	file, err := m.open(ctx, m.Tables[i])
	if err == nil {
		lazy.table, err = openTable(m.Tables[i], file)
	}
	return lazy.table, err
}
