package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

const (
	cgroupRoot = "/sys/fs/cgroup"
	// capPeriodMicros is short, so that a capped server is slow instead of absent.
	capPeriodMicros = 20_000
)

// cgroups are the folders of groups with one server process each.
type cgroups []string

// confine gives each process a share of a core for itself. The caller releases them, also after an error.
func (c *cgroups) confine(processes []*process, percent int) error {
	quota := capPeriodMicros * percent / 100
	parent := cgroupRoot
	files := []string{"../cgroup.subtree_control", "+cpu", "cpu.max", fmt.Sprint(quota, capPeriodMicros)} // names and contents in turn
	if _, err := os.Stat(filepath.Join(cgroupRoot, "cgroup.controllers")); err != nil {                   // It is version 1.
		parent = filepath.Join(cgroupRoot, "cpu")
		files = []string{"cpu.cfs_period_us", fmt.Sprint(capPeriodMicros), "cpu.cfs_quota_us", fmt.Sprint(quota)}
	}
	for _, p := range processes {
		group := filepath.Join(parent, fmt.Sprint("atoll-performance-", p.pid()))
		if err := os.Mkdir(group, 0o755); err != nil {
			return fmt.Errorf("%w: run the command as root", err)
		}
		*c = append(*c, group)
		for pair := range slices.Chunk(append(files, "cgroup.procs", fmt.Sprint(p.pid())), 2) {
			if err := os.WriteFile(filepath.Join(group, pair[0]), []byte(pair[1]), 0); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *cgroups) release() (err error) {
	for _, group := range *c {
		members, _ := os.ReadFile(filepath.Join(group, "cgroup.procs")) // Remove fails if any is left.
		for pid := range bytes.FieldsSeq(members) {
			_ = os.WriteFile(filepath.Join(group, "../cgroup.procs"), pid, 0)
		}
		err = errors.Join(err, os.Remove(group))
	}
	*c = nil
	return err
}

// periods returns how many all groups have had, and in how many they used up their CPU time.
func (c *cgroups) periods() (all, throttled float64, err error) {
	for _, group := range *c {
		stat, readErr := os.ReadFile(filepath.Join(group, "cpu.stat"))
		had, hadErr := seriesValue(string(stat), "nr_periods")
		cut, cutErr := seriesValue(string(stat), "nr_throttled")
		all, throttled, err = all+had, throttled+cut, cmp.Or(err, readErr, hadErr, cutErr)
	}
	return all, throttled, err
}
