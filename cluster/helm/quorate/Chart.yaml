apiVersion: v2
name: quorate
description: An AI gateway that runs as a cluster and never overspends a budget.
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.29.0-0"
home: https://github.com/quorate/quorate
