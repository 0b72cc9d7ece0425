"""Put the clues of all nodes on one clock and into one vocabulary, and read the memberships from them."""
