//go:build race

package alloctest

// RaceDetector says whether the race detector watches this process.
const RaceDetector = true
