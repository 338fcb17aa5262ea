package web

import "net/http"

// Pages show pictures with a function of this file and the part of the same name in templates/parts/trends.html. A scope is a
// repository ("team/app"), a project ("team/**") or the cluster ("**"). A picture that can't be had is nil, which its part shows as
// nothing: no page fails for the sake of a picture.
//
// The activity view is activity?project=&repository=&tag=&person=&kind=, and what can be restored is at restore?repository=&deleted.

// trends are the pulls and the storage of a scope over the last 90 days. The part "trends" shows them as two cards side by side, or
// one below the other where there is less room, such as in an aside.
type trends struct{}

func (p *Pages) trendsOf(r *http.Request, scope string) *trends { return nil }

// shares are what takes the space in a project or the cluster. The part "shares" is one card.
type shares struct{}

func (p *Pages) sharesOf(r *http.Request, scope string) *shares { return nil }

// forecast says when the disks will be full. The part "forecast" is one card, for operators.
type forecast struct{}

func (p *Pages) forecastOf(r *http.Request) *forecast { return nil }

// zones are the nodes by zone, with what may fail. The part "zones" is one card of the full width.
type zones struct{}

func zonesOf(s status) *zones { return nil }

// recent is the latest activity. The part "recent" is a list without a heading or a card, which ends with a link to the activity view.
type recent struct{}

// recentOf returns the latest activity of a scope, as far as the reader may see it.
func (p *Pages) recentOf(r *http.Request, scope string) *recent { return nil }
