"""Send generated tables through swarmbook and through the stock client, and compare the results.

Nothing here uses swarmbook's SQL handling or its comparisons.
"""
