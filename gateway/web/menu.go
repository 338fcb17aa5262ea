package web

import (
	"slices"

	"github.com/atollregistry/atoll/gateway/api/access"
)

// menuLink is an entry of the menu, or a tab.
type menuLink struct {
	Address, Title string
	Current        bool
}

// menuSection is an entry of the menu. It leads to the first of its tabs that the reader is shown.
type menuSection struct {
	name, title string
	tabs        []tab
}

// tab is a page of a section. Hiding it protects nothing: the API decides who may see what.
type tab struct {
	page, title string
	shownTo     func(access.Me) bool
}

func toEverybody(access.Me) bool     { return true }
func toUsers(who access.Me) bool     { return who.Name != "" || who.Open || who.Operates }
func toAdmins(who access.Me) bool    { return toOperators(who) || who.Administers }
func toOperators(who access.Me) bool { return who.Operates || who.Audits }

// ReadOnly reports whether the reader sees this page of the menu only as an auditor, so that its forms would be refused.
func (v view) ReadOnly() bool {
	otherwise := v.Me
	otherwise.Audits = false
	return v.Me.Audits && slices.ContainsFunc(menuSections, func(s menuSection) bool {
		return slices.ContainsFunc(s.tabs, func(t tab) bool { return t.page == v.Name && !t.shownTo(otherwise) })
	})
}

// linksFor returns the tabs that the reader of a page is shown.
func (s menuSection) linksFor(v view) (links []menuLink) {
	for _, t := range s.tabs {
		if t.shownTo(v.Me) {
			links = append(links, menuLink{t.page, t.title, t.page == v.Name})
		}
	}
	return links
}

// Menu has the sections with a page for the reader. If they are shown only a later tab of one, the entry has the name of that tab.
func (v view) Menu() (menu []menuLink) {
	for _, s := range menuSections {
		links := s.linksFor(v)
		if len(links) == 0 {
			continue
		}
		entry := menuLink{links[0].Address, s.title, s.name == v.Section}
		if links[0].Address != s.tabs[0].page && len(links) == 1 {
			entry.Title = links[0].Title
		}
		menu = append(menu, entry)
	}
	return menu
}

// Tabs are the page's own, or else the pages of its section if there are several and it is one of them.
func (v view) Tabs() []menuLink {
	if len(v.tabs) > 1 {
		return v.tabs
	}
	for _, s := range menuSections {
		links := s.linksFor(v)
		if s.name == v.Section && len(links) > 1 && slices.ContainsFunc(links, func(l menuLink) bool { return l.Current }) {
			return links
		}
	}
	return nil
}

// SectionTitle returns the entry of the menu that leads to the page's tab, unless the page has that title itself.
func (v view) SectionTitle() string {
	for _, s := range menuSections {
		links := s.linksFor(v)
		if len(links) > 1 && s.title != v.Title && slices.ContainsFunc(links, func(l menuLink) bool { return l.Current && l.Title == v.Title }) {
			return s.title
		}
	}
	return ""
}
