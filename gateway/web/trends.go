package web

import (
	"iter"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	trendsapi "github.com/atollregistry/atoll/gateway/api/trends"
	"github.com/atollregistry/atoll/gateway/web/internal/plot"
)

// Pages show pictures with a function of this file and the part of the same name in templates/parts/trends.html. A scope is a
// repository ("team/app"), a project ("team/**") or the cluster ("**"). A picture that can't be had is nil, which its part shows as
// nothing: no page fails for the sake of a picture.

// trends are the pulls and the storage of a scope over the last 90 days. The part "trends" shows them as two cards side by side, or
// one below the other where there is less room, such as in an aside.
type trends struct {
	Pulls, Storage series
	// Total counts the pulls. Bytes is the size now, and Grown and Shrunk by how much it has since the first day.
	Total, Bytes, Grown, Shrunk uint64
}

// series is one picture of trends.
type series struct {
	plot.Plot
	Name    string
	IsBytes bool
}

// Newest are its days for the table.
func (s series) Newest() iter.Seq2[int, plot.Column] { return slices.Backward(s.Columns) }

func (p *Pages) trendsOf(r *http.Request, scope string) *trends {
	shown, _ := p.readTrends(r, scope) // The usage page says why there are none.
	return shown
}

// readTrends returns nil for a scope that has had nothing.
func (p *Pages) readTrends(r *http.Request, scope string) (*trends, error) {
	var answer trendsapi.Days
	if err := p.call(r, trendsapi.GetUsageDays, trendsapi.GetUsageDaysInput{Name: scope}, &answer); err != nil {
		return nil, err
	}
	var shown trends
	var pulls, sizes []uint64
	for _, day := range answer.Days {
		pulls, sizes = append(pulls, day.Pulls), append(sizes, day.Bytes)
		shown.Total += day.Pulls
	}
	if len(sizes) == 0 || slices.Max(sizes) == 0 {
		return nil, nil
	}
	today, err := time.Parse(time.DateOnly, answer.Days[len(sizes)-1].Date)
	if err != nil {
		return nil, err
	}
	shown.Bytes = sizes[len(sizes)-1]
	shown.Grown, shown.Shrunk = shown.Bytes-min(shown.Bytes, sizes[0]), sizes[0]-min(shown.Bytes, sizes[0])
	shown.Pulls = series{plot.New(pulls, today, trendsapi.DaysKept, plot.Number), "Pulls", false}
	shown.Storage = series{plot.New(sizes, today, trendsapi.DaysKept, plot.Bytes), "Storage", true}
	return &shown, nil
}

// shares are what takes the space in a project or the cluster. The part "shares" is one card.
type shares struct {
	Bars                   []shareBar
	Incomplete, HasHistory bool
}

// shareBar has the length of its size, where that of the largest is all. Live is the part without history.
type shareBar struct {
	trendsapi.Share
	Length, Live plot.Percent
}

// sharesShown is how many bars there are.
const sharesShown = 6

func (p *Pages) sharesOf(r *http.Request, scope string) *shares {
	var largest trendsapi.Largest
	in := trendsapi.GetLargestInput{Name: scope, Limit: sharesShown}
	if err := p.call(r, trendsapi.GetLargest, in, &largest); err != nil || len(largest.Items) == 0 {
		return nil
	}
	shown, most := &shares{Incomplete: largest.Incomplete}, largest.Items[0].Bytes
	for _, share := range largest.Items {
		shown.Bars = append(shown.Bars, shareBar{share, plot.Share(share.Bytes, most), plot.Share(share.Bytes-share.HistoryBytes, most)})
		shown.HasHistory = shown.HasHistory || share.HistoryBytes > 0
	}
	return shown
}

// forecast says when the disks will be full. The part "forecast" is one card, for operators.
type forecast struct{ trendsapi.Forecast }

// soonDays is from how many days before the disks are full a forecast warns.
const soonDays = 30

func (p *Pages) forecastOf(r *http.Request) *forecast {
	var shown forecast
	if err := p.call(r, trendsapi.GetForecast, api.None{}, &shown.Forecast); err != nil {
		return nil
	}
	return &shown
}

// Tone is the class of its sentence.
func (f forecast) Tone() string {
	switch {
	case f.Outlook == trendsapi.OutlookFull:
		return "bad"
	case f.Outlook == trendsapi.OutlookFilling && f.DaysLeft <= soonDays:
		return "warn"
	}
	return ""
}

// LiveBytes is what the cluster holds without history.
func (f forecast) LiveBytes() uint64 { return f.Bytes - min(f.Bytes, f.HistoryBytes) }

// Length is that of some bytes in the bar, which stands for all that the cluster can hold.
func (f forecast) Length(bytes uint64) plot.Percent { return plot.Share(bytes, f.Bytes+f.RoomBytes) }

// Rate is by how much the cluster grows or shrinks in a day.
func (f forecast) Rate() uint64 { return uint64(max(f.BytesPerDay, -f.BytesPerDay)) }
