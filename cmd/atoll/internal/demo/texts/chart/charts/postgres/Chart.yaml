apiVersion: v2
name: postgres
version: 2.1.0
