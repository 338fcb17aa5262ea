apiVersion: v2
name: shop
description: Installs the storefront with its database
type: application
version: CHART_VERSION
appVersion: "APP_VERSION"
kubeVersion: ">=1.30.0-0"
home: https://git.example.com/shop/charts
keywords: [shop, storefront]
maintainers:
  - {name: Ben Lindqvist, email: ben@example.com}
dependencies:
  - {name: postgres, version: 2.1.0, condition: postgres.enabled}
