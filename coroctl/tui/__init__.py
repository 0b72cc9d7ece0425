"""The console: the application, its screens and their texts. All its data comes from one `ClusterAccess`."""
