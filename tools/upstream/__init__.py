"""Run MariaDB's own test suite (MTR) on a member's image, and compare the failures with the stock server's."""
