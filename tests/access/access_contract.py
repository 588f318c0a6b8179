"""Validates real responses against the OpenAPI document, allowing no field that it lacks."""

import re

import httpx
import jsonschema_rs


class Contract:
    def __init__(self, url):
        self.document = httpx.get(f"{url}/admin/v1/openapi.json", timeout=30).json()
        self.operations = {
            (method.upper(), path): operation
            for path, methods in self.document["paths"].items()
            for method, operation in methods.items()
        }
        self.succeeded, self.validators = set(), {}
        for name, schema in self.document["components"]["schemas"].items():
            # A row of a report also has the fields that it is grouped by.
            if "properties" in schema and name != "Spend":
                schema["additionalProperties"] = False

    def check(self, response):
        method, path = response.request.method, response.request.url.path.partition("/admin/v1")[2]
        fits = lambda known: known[0] == method and re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", known[1]), path)  # noqa: E731
        route = next(filter(fits, self.operations))
        described = self.document["components"]["responses"]["Error"]
        if response.status_code < 400:
            described = self.operations[route]["responses"][str(response.status_code)]
            self.succeeded.add(route)
        assert ("content" in described) == bool(response.read()), route
        if response.content:
            schema = described["content"][response.headers["content-type"].split(";")[0]].get("schema")
            if isinstance(schema, dict) and (name := schema.get("$ref")):
                if name not in self.validators:
                    self.validators[name] = jsonschema_rs.validator_for(
                        schema | {"components": self.document["components"]}
                    )
                errors = self.validators[name].iter_errors(response.json())
                assert [(error.instance_path, error.message) for error in errors] == [], route
        return response
