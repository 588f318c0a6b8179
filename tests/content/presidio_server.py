"""Presidio's analyzer behind the HTTP contract of its container image: `presidio_server.py PORT`."""

import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

import tldextract
from presidio_analyzer import AnalyzerEngine, AnalyzerRequest
from presidio_analyzer.nlp_engine import SpacyNlpEngine

# By default it downloads the list of public suffixes.
tldextract.extract = tldextract.TLDExtract(suffix_list_urls=(), cache_dir=None)
ENGINE = AnalyzerEngine(nlp_engine=SpacyNlpEngine(models=[{"lang_code": "en", "model_name": "en_core_web_sm"}]))


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        if self.path != "/analyze":
            return self.send_error(404)
        request = AnalyzerRequest(json.loads(self.rfile.read(int(self.headers["content-length"]))))
        found = ENGINE.analyze(request.text, request.language, request.entities, None, request.score_threshold)
        body = json.dumps(found, default=lambda result: result.to_dict()).encode()
        self.send_response(200)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        return self.wfile.write(body)


HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
