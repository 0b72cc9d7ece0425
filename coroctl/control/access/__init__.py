"""What a front end may ask of a cluster (`interface`), answered on one of its nodes or over ssh."""
