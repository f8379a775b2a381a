"""Configuration, ACLs and the API client for Consul."""
