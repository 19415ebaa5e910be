"""`bench openapi`: runs schemathesis on both OpenAPI descriptions.

v1.toml and heketi.toml list the checks that are skipped, with the reasons.
"""
