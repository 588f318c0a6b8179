//! nginx with one worker: as the reverse proxy to compare with, and as the provider's TLS front.

use crate::bare::KEY;
use crate::process::{MEASURED_CORE, OTHER_CORE, Running, poll};
use crate::target::{Target, free_address};
use crate::tls::Certificate;
use anyhow::{Context, Result};
use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::Arc;

pub(crate) const PLAIN: &str = "nginx";
pub(crate) const WITH_TLS: &str = "nginx, TLS";

/// A proxy that compares the key. With a certificate, both its hops use TLS.
pub(crate) async fn proxy(folder: &Path, upstream: SocketAddr, tls: Option<&Certificate>) -> Result<Target> {
    let (name, address) = (if tls.is_some() { WITH_TLS } else { PLAIN }, free_address()?);
    let (listen, scheme) =
        tls.map_or((format!("listen {address};"), "http"), |tls| (listen_tls(address, "", tls), "https"));
    let server = format!(
        r#"{listen} location / {{ if ($http_authorization != "Bearer {KEY}") {{ return 401; }} proxy_pass {scheme}://provider; }}"#
    );
    let process = start(MEASURED_CORE, folder, (address, upstream), &server).await?;
    Ok(Target { tls: tls.map(|it| Arc::clone(&it.client)), ..Target::new(name, vec![address], KEY, process) })
}

/// Serves `upstream` over TLS, and offers HTTP/2 as the large providers do.
pub(crate) async fn tls_front(
    folder: &Path,
    upstream: SocketAddr,
    tls: &Certificate,
) -> Result<(SocketAddr, Running)> {
    let address = free_address()?;
    let server =
        format!("{} location / {{ proxy_pass http://provider; }}", listen_tls(address, "http2", tls));
    Ok((address, start(OTHER_CORE, folder, (address, upstream), &server).await?))
}

fn listen_tls(address: SocketAddr, option: &str, Certificate { file, key_file, .. }: &Certificate) -> String {
    format!("listen {address} ssl {option}; ssl_certificate {file}; ssl_certificate_key {key_file};")
}

async fn start(
    core: &str,
    folder: &Path,
    (address, upstream): (SocketAddr, SocketAddr),
    server: &str,
) -> Result<Running> {
    let folder = folder.join(format!("nginx-{}", address.port()));
    fs::create_dir_all(&folder)?;
    let config = format!(
        r#"daemon off; worker_processes 1; pid nginx.pid; events {{ worker_connections 4096; }}
http {{
  access_log off; client_body_buffer_size 8m; client_max_body_size 8m; keepalive_requests 1000000000;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
  ssl_protocols TLSv1.3; proxy_ssl_protocols TLSv1.3;
  proxy_http_version 1.1; proxy_set_header Connection ""; proxy_buffering off;
  upstream provider {{ server {upstream}; keepalive 512; keepalive_requests 1000000000; }}
  server {{ {server} }}
}}
"#
    );
    fs::write(folder.join("nginx.conf"), config)?;
    let (prefix, log) = (folder.to_string_lossy(), folder.join("output.log"));
    let command = ["nginx", "-p", &prefix, "-c", "nginx.conf", "-e", "error.log"].map(str::to_owned);
    let mut process =
        Running::start(core, &command, &log).context("nginx: run `make bench`, which installs it")?;
    poll("nginx", || process.check(&log).map(|()| TcpStream::connect(address).ok())).await?;
    Ok(process)
}
