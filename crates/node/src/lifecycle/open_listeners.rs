//! Opens the client and admin ports, and serves the admin port, which responds before the node is in a
//! cluster.

use crate::Settings;
use crate::tasks::{OnEnd, Tasks};
use quorate_domain::Clock;
use quorate_gateway::Operations;
use quorate_gateway::admin::{Admin, ClientUrl};
use quorate_gateway::server::{self, Listener};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// The grace period for admin requests at shutdown. They are short.
pub(crate) const ADMIN_GRACE: Duration = Duration::from_secs(1);

/// Returns the client port's listener, and the tasks of the admin port and of both ports' certificates.
pub(crate) async fn open(
    settings: &Settings,
    operations: &Arc<Operations>,
    admin: &Arc<Admin>,
    clock: &Arc<dyn Clock>,
) -> io::Result<(Listener, Tasks)> {
    let (security, mut tasks) = (&settings.security, Tasks::default());
    let client_listener = Listener {
        tcp: server::bind(settings.client_listen).await?,
        tls: security.client_tls.clone(),
        connections_max: settings.capacity.connections,
        forwarding: settings.forwarding.clone(),
    };
    admin.attach_client_url(ClientUrl {
        configured: settings.client_url.clone(),
        listener: client_listener.tcp.local_addr()?,
        is_tls: client_listener.tls.is_some(),
    });
    let admin_listener = Listener {
        tls: security.admin_tls.clone(),
        forwarding: settings.forwarding.clone(),
        ..server::bind(settings.admin_listen).await?.into()
    };
    for tls in security.client_tls.iter().chain(&security.admin_tls) {
        tasks.spawn_until_stop("certificates", Arc::clone(tls).reload(Arc::clone(clock)));
    }
    let admin_server = server::serve(
        admin_listener,
        operations
            .router(admin)
            .merge(quorate_console::router())
            .merge(quorate_litellm::api::admin_port(admin)),
        tasks.stop(),
        ADMIN_GRACE,
    );
    spawn_server(&mut tasks, "admin server", admin_server);
    Ok((client_listener, tasks))
}

pub(crate) fn spawn_server(
    tasks: &mut Tasks,
    name: &'static str,
    server: impl Future<Output = usize> + Send + 'static,
) {
    tasks.spawn(name, OnEnd::StopNode, async move {
        let cut_off = server.await;
        if cut_off > 0 {
            tracing::warn!(cut_off, "connections were cut off at the end of the drain");
        }
        Ok(())
    });
}
