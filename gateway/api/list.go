package api

// Page is the part of a list that a request asks for.
type Page struct {
	Limit int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"How many entries the answer has at most."`
	After string `query:"after" doc:"Where to continue the list: the value of next from the previous page."`
}

// List is one page of a list, in an order that stays.
type List[T any] struct {
	Items []T `json:"items"`
	// Next is for the page that follows; empty on the last.
	Next string `json:"next,omitempty" doc:"What to give as after to get the next page. Absent on the last page."`
}

// Lister is a List, or an answer that embeds one.
type Lister[T any] interface{ Entries() []T }

// Entries implements Lister.
func (l List[T]) Entries() []T { return l.Items }

// PageOf returns a page of records that are sorted by name, each as show describes it.
func PageOf[R, T any](page Page, records []R, name func(R) string, show func(R) (T, error)) (List[T], error) {
	list := List[T]{Items: []T{}}
	for i, record := range records {
		if name(record) <= page.After {
			continue
		}
		if len(list.Items) == page.Limit {
			list.Next = name(records[i-1])
			break
		}
		item, err := show(record)
		if err != nil {
			return list, err
		}
		list.Items = append(list.Items, item)
	}
	return list, nil
}
