"""Compares Quorate with other gateways by the provider's bill. docs/comparison.md describes the method."""
