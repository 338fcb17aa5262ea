// Package plot lays out a series of values for a picture in SVG. Places are percentages of the picture, so that it can have any width
// while its labels keep their size.
package plot

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Percent is a place or a length.
type Percent float64

func (p Percent) String() string { return strconv.FormatFloat(float64(p), 'f', 2, 64) + "%" }

// Plot has a column for each day or minute that is known, and the last one at its right edge.
type Plot struct {
	Columns []Column
	// Width is that of a column, and Bar that of a bar in it.
	Width, Bar Percent
	// Levels are the lines of the scale from the bottom up, and Months mark where those begin.
	Levels, Months []Mark
	// Unknown is the width of the days before the first column.
	Unknown Percent
}

// Column is one day or minute.
type Column struct {
	Date  time.Time
	Value uint64
	// Left is where the column begins, BarLeft where its bar does, and Top and Height are those of the value.
	Left, BarLeft, Middle, Top, Height Percent
}

// Mark is a label on an axis.
type Mark struct {
	At    Percent
	Label string
}

// Unit says how the labels of a scale are written.
type Unit struct {
	base  uint64
	names []string
}

// The units of sizes, counts and times.
var (
	Bytes        = Unit{1024, []string{" B", " KiB", " MiB", " GiB", " TiB", " PiB", " EiB"}}
	Number       = Unit{1000, []string{"", "k", "M", "G", "T", "P", "E"}}
	Microseconds = Unit{1000, []string{" µs", " ms", " s", "k s", "M s", "G s", "T s"}}
)

// steps are the round distances between two levels.
var steps = []uint64{1, 2, 3, 4, 5, 6, 8, 10, 15, 20, 25, 30, 40, 50, 60, 80, 100, 150, 200, 250, 300, 400, 500}

// scale returns the labels of three levels from 0 on, and the value of the highest, which is at least the given one.
func (u Unit) scale(highest uint64) (labels [3]string, top float64) {
	size := 1.0
	for _, name := range u.names {
		for _, step := range steps {
			if top = 2 * float64(step) * size; top >= float64(highest) {
				return [3]string{"0", fmt.Sprint(step, name), fmt.Sprint(2*step, name)}, top
			}
		}
		size *= float64(u.base)
	}
	return labels, top // The last unit has room for every value.
}

// leastHeight keeps a small value from looking like none.
const leastHeight = 1

// New lays out the values of the days up to last, in a picture that has room for so many days.
func New(values []uint64, last time.Time, days int, unit Unit) Plot {
	p := Undated(values, days, slices.Max(values), unit)
	for i := range days {
		date, left := last.AddDate(0, 0, i+1-days), p.Width*Percent(i)
		if date.Day() == 1 && left < 95 { // Further right, its label has no room.
			p.Months = append(p.Months, Mark{left, date.Format("Jan 2")})
		}
		if at := i - (days - len(values)); at >= 0 {
			p.Columns[at].Date = date
		}
	}
	return p
}

// Undated lays out values at the right of a picture that has room for so many columns, on a scale that reaches highest.
func Undated(values []uint64, columns int, highest uint64, unit Unit) Plot {
	width := 100 / Percent(columns)
	p := Plot{Width: width, Bar: width * 0.7, Unknown: width * Percent(columns-len(values))}
	labels, top := unit.scale(highest)
	for i, label := range labels {
		p.Levels = append(p.Levels, Mark{Percent(100 - 50*i), label})
	}
	for i, value := range values {
		left := p.Unknown + width*Percent(i)
		height := Percent(100 * float64(value) / top)
		if height > 0 {
			height = max(height, leastHeight)
		}
		p.Columns = append(p.Columns, Column{time.Time{}, value, left, left + (width-p.Bar)/2, left + width/2, 100 - height, height})
	}
	return p
}

// Line is a path through all values, in a view box of 100 by 100.
func (p Plot) Line() string {
	round := func(place Percent) float64 { return math.Round(float64(place)*100) / 100 }
	var path strings.Builder
	fmt.Fprint(&path, "M", round(p.Unknown), " ", round(p.Columns[0].Top))
	for _, c := range p.Columns {
		fmt.Fprint(&path, "L", round(c.Middle), " ", round(c.Top))
	}
	return path.String() + "H100"
}

// Area is the path around what is below Line.
func (p Plot) Area() string { return fmt.Sprintf("%sV100H%.2fZ", p.Line(), float64(p.Unknown)) }

// Share is a part of a whole, at most all of it, and at least enough to be seen unless it is nothing.
func Share(part, whole uint64) Percent {
	if part == 0 || whole == 0 {
		return 0
	}
	return max(leastHeight, Percent(100*float64(min(part, whole))/float64(whole)))
}
