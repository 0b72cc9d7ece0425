"""The selectable panels of the Cluster tab. Each lists one kind of subject, and knows nothing of the others."""
