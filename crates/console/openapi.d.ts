// Generated from the admin API's OpenAPI document by `make references`. Do not edit.

export type paths = Record<string, never>;
export type webhooks = Record<string, never>;
export interface components {
    schemas: {
        Ability: "tools" | "images" | "audio" | "files" | "json_schema";
        AcceptedInvitation: {
            role: components["schemas"]["Role"];
            secret: string;
            team: string;
            user: string;
        };
        Account: {
            active: boolean;
            created_at: string;
            dependent_keys?: components["schemas"]["KeySummary"][];
            email: string | null;
            issuer: string | null;
            other_users?: string[];
            revision: number;
            running_keys?: components["schemas"]["KeySummary"][];
            scim: boolean;
            subject: string | null;
            token_keys: number[];
            updated_at: string;
            user: string;
            withdrawn?: components["schemas"]["Withdrawn"];
        };
        AccountChoice: {
            key: number;
            server: components["schemas"]["Name"];
        };
        AccountLink: {
            url: string;
        };
        AccountList: {
            items: components["schemas"]["Account"][];
            next_cursor?: string | null;
        };
        AccountUpdate: {
            active?: boolean | null;
            subject?: string | null;
        };
        ActionOptions: {
            by_anyone: boolean;
            deadline_ms: number | null;
            instead_of: string | null;
            undo: boolean;
        };
        AddressRange: string;
        AffectedKey: {
            id: number;
            label: string | null;
        };
        AffectedKeys: {
            count: number;
            keys: components["schemas"]["AffectedKey"][];
            next: string;
            problem: string;
            state: string;
        };
        AgentLogin: {
            client: string;
            created_at: string;
            expires_at: string;
            id: number;
            refreshed_at: string | null;
            user: string;
            withdrawn?: components["schemas"]["Withdrawn"];
        };
        AgentLoginList: {
            items: components["schemas"]["AgentLogin"][];
            next_cursor?: string | null;
        };
        Alert: {
            at: string;
            details: {
                [key: string]: unknown;
            };
            id: string;
            kind: string;
            message: string;
            number: number;
            resolved_at: string | null;
            state: string;
            subject: string;
            subject_label: string;
        };
        AlertList: {
            items: components["schemas"]["Alert"][];
            next_cursor?: string | null;
        };
        AllKeyword: "all";
        Allowance: {
            tokens: components["schemas"]["Tokens"];
            usd: string;
        };
        AllowedModelsInput: components["schemas"]["AllKeyword"] | components["schemas"]["RouteName"][];
        AmountInput: number | string;
        AmountUnit: "dollars" | "cents";
        Applied: {
            changes: components["schemas"]["AppliedChange"][];
            drift: components["schemas"]["Drift"][];
            revision: number;
            warnings: string[];
            withdrawn?: components["schemas"]["Withdrawn"] | null;
        };
        AppliedChange: {
            action: string;
            after: unknown;
            before: unknown;
            object: string;
        };
        AppliesTo: "both" | "input" | "output";
        ApplyRequest: {
            bounds?: {
                mode?: ("strict" | "estimate") | null;
            };
            budgets?: components["schemas"]["BudgetInput"][];
            delegate?: boolean | null;
            guardrails?: components["schemas"]["GuardrailSpec"][];
            keys?: components["schemas"]["KeyEntry"][];
            mcp_servers?: components["schemas"]["McpServerSpec"][];
            models: components["schemas"]["ModelSpec"][];
            organisations: components["schemas"]["OrganisationSpec"][];
            price_source?: {
                interval_ms?: number | null;
                urls: string[];
            } | null;
            prompts?: components["schemas"]["PromptDraft"][];
            providers: components["schemas"]["ProviderInput"][];
            receivers?: components["schemas"]["ReceiverSpec"][];
            routes: components["schemas"]["RouteSpec"][];
            spent: {
                [key: string]: components["schemas"]["AmountInput"];
            };
            teams: components["schemas"]["TeamSpec"][];
            users: components["schemas"]["UserSpec"][];
            without_quorum?: ("closed" | "grant_only" | "open") | null;
        };
        AskInput: {
            amount: components["schemas"]["AmountInput"];
            budget: number;
            duration_ms?: number | null;
            reason: string;
        };
        Attempt: {
            assumed_cost_usd?: string;
            assumed_tokens?: number;
            audio_input_tokens?: number;
            audio_output_tokens?: number;
            cache_write_tokens?: number;
            cached_input_tokens?: number;
            cost_usd?: string;
            duration_ms: number;
            error: string | null;
            image_input_tokens?: number;
            image_output_tokens?: number;
            input_tokens?: number;
            model: string | null;
            output_tokens?: number;
            price_revision: number | null;
            provider: string | null;
            provider_code: string | null;
            reasoning_tokens?: number;
            route: string | null;
            start_ms: number;
            status: number | null;
            total_tokens?: number;
            upstream_model: string | null;
        };
        AuditEntry: {
            action: string;
            actor: string;
            actor_label: string;
            after: unknown;
            at: string;
            at_ms: number;
            before: unknown;
            hash: string;
            irreversible?: string | null;
            number: number;
            object: string;
            object_label: string;
            previous_hash: string;
            reason?: string | null;
        };
        AuditEntryList: {
            items: components["schemas"]["AuditEntry"][];
            next_cursor?: string | null;
        };
        Auth: {
            aws: components["schemas"]["AwsAuth"];
        } | "google" | {
            entra: components["schemas"]["EntraAuth"];
        };
        Authority: {
            nodes: components["schemas"]["NodeCertificate"][];
            roots: components["schemas"]["Root"][];
            rotation: string | null;
        };
        AuthorityRequest: {
            certificate?: string | null;
            key?: string | null;
        };
        Autopilot: {
            dead_learner_ms: number;
            dead_voter_ms: number;
            paused: boolean;
            stable_ms: number;
            target: number;
        };
        AutopilotUpdate: {
            dead_learner_ms?: number | null;
            dead_voter_ms?: number | null;
            paused?: boolean | null;
            stable_ms?: number | null;
            target?: number | null;
        };
        AutoResolveRule: {
            rule: "never";
        } | {
            after_ms: components["schemas"]["Span"];
            rule: "as_spent";
        } | {
            after_ms: components["schemas"]["Span"];
            rule: "as_reported_may_overspend";
        };
        AwsAuth: {
            region: components["schemas"]["AwsWord"];
            role: components["schemas"]["AwsRole"] | null;
            service: components["schemas"]["AwsWord"];
        };
        AwsRole: {
            arn: components["schemas"]["Text"];
            external_id: components["schemas"]["Text"] | null;
        };
        AwsWord: string;
        Balance: {
            bucket: string | null;
            limit: components["schemas"]["AmountInput"];
            overspend: components["schemas"]["AmountInput"];
            subject: string;
            time_zone: string | null;
            unit: string;
            used: components["schemas"]["AmountInput"];
            window: string | null;
            window_start: string | null;
        };
        BaseUrl: string;
        Bill: {
            daily: boolean;
            delay_ms: number;
            ignore: string[];
            models: {
                [key: string]: string;
            };
            name: string;
            projects: string[];
            providers: string[];
            source: string;
            tolerance_percent: string;
            tolerance_usd: string;
        };
        BillCause: "price" | "assumed" | "bypassed" | "not_billed" | "unknown_model" | "timing" | "tool_fees" | "wildcard" | "changed_model" | "unknown";
        BillCheck: {
            items: components["schemas"]["BillReport"][];
        };
        BillCheckRequest: {
            amounts_in?: components["schemas"]["AmountUnit"] | null;
            bill: string | null;
            date_order?: components["schemas"]["DateOrder"] | null;
            decimal_mark?: components["schemas"]["DecimalMark"] | null;
            exported_at: string | null;
            files?: components["schemas"]["BillFile"][];
            from: string | null;
            lines: components["schemas"]["BillLine"][] | null;
            projects: string[];
            providers: components["schemas"]["Name"][];
            to: string | null;
            tolerance_percent: string | null;
            tolerance_usd: string | null;
        };
        BillFile: {
            content: string;
            name: string;
        };
        BillItem: {
            item: string;
            tokens?: number | null;
            usd: string;
            usd_per_million_tokens?: string | null;
        };
        BillLine: {
            day: string;
            item: string;
            kind: components["schemas"]["BillLineKind"];
            project?: string | null;
            project_name?: string | null;
            tokens?: components["schemas"]["BillTokens"] | null;
            usd: string;
        };
        BillLineKind: "usage" | "other_service" | "not_usage";
        BillList: {
            items: components["schemas"]["Bill"][];
            next_cursor?: string | null;
        };
        BillReport: {
            bill: string;
            billed_usd: string;
            causes: {
                [key: string]: string;
            };
            charged_usd: string;
            difference_usd: string;
            error?: string | null;
            from: string;
            pending_from?: string | null;
            providers: string[];
            rows: components["schemas"]["BillRow"][];
            status: components["schemas"]["BillStatus"];
            to: string;
            warnings: string[];
        };
        BillRow: {
            assumed_usd: string;
            billed: components["schemas"]["BillSide"];
            causes: components["schemas"]["BillCause"][];
            charged: components["schemas"]["BillSide"];
            day: string;
            difference_usd: string;
            items: components["schemas"]["BillItem"][];
            model: string;
            running_difference_usd: string;
            status: components["schemas"]["BillStatus"];
        };
        BillSide: {
            tokens?: components["schemas"]["BillTokens"] | null;
            usd: string;
            usd_per_million_tokens?: string | null;
        };
        BillStatus: "agrees" | "differs" | "explained" | "pending" | "partial" | "failed";
        BillTokens: {
            cached_input: number;
            input: number;
            output: number;
            total: number;
        };
        BoundMode: "strict" | "estimate";
        BoundOptions: {
            mode?: components["schemas"]["BoundMode"] | null;
        };
        BoundPolicy: {
            allowance: components["schemas"]["Allowance"] | null;
            hosted_tool_calls: number;
            hosted_tool_result_tokens: components["schemas"]["Tokens"] | null;
            mode?: ("strict" | "estimate") | null;
            parallel_requests: number;
            unknown_fields: components["schemas"]["UnknownFields"];
        };
        Budget: {
            auto_resolve: components["schemas"]["AutoResolveRule"];
            bucket: string | null;
            default?: string | null;
            editable?: boolean;
            end_users: number | null;
            end_users_max: number | null;
            forecast?: components["schemas"]["Forecast"] | null;
            free: components["schemas"]["AmountInput"];
            granted: components["schemas"]["AmountInput"];
            id: number;
            increase?: components["schemas"]["Increase"] | null;
            limit: components["schemas"]["AmountInput"];
            made_from: number | null;
            members?: number | null;
            month_starts?: number | null;
            overspend: components["schemas"]["AmountInput"];
            partial?: boolean | null;
            remaining: components["schemas"]["AmountInput"] | null;
            reserve: string;
            revision: number;
            spent: components["schemas"]["AmountInput"];
            subject: string;
            subject_label?: string;
            time_zone: string | null;
            unit: string;
            used: components["schemas"]["AmountInput"];
            week_starts: string | null;
            window: string | null;
            window_end: string | null;
            window_end_local: string | null;
            window_start: string | null;
            year_starts?: string | null;
        };
        BudgetInput: {
            auto_resolve: components["schemas"]["AutoResolveRule"] | null;
            bucket?: components["schemas"]["RefillName"];
            end_users_max: number | null;
            limit: components["schemas"]["AmountInput"];
            month_starts: number | null;
            reserve?: components["schemas"]["ReserveName"];
            subject: string;
            time_zone: string | null;
            unit: components["schemas"]["UnitName"];
            week_starts?: components["schemas"]["WeekdayName"];
            window?: components["schemas"]["WindowName"];
            year_starts?: components["schemas"]["MonthName"];
        };
        BudgetList: {
            items: components["schemas"]["Budget"][];
            next_cursor?: string | null;
        };
        BudgetPreview: {
            exhausted: number;
            members: number | null;
            partial: boolean;
            spent: components["schemas"]["AmountInput"] | null;
        };
        BudgetSpend: {
            budget: number;
            limit: components["schemas"]["AmountInput"];
            route: string | null;
            spent: components["schemas"]["AmountInput"];
            unit: string;
            window: string | null;
        };
        BudgetSummary: {
            id: number;
            subject: string;
        };
        BudgetUpdate: {
            auto_resolve?: components["schemas"]["AutoResolveRule"] | null;
            end_users_max?: number | null;
            limit?: components["schemas"]["AmountInput"] | null;
            reserve?: components["schemas"]["ReserveName"];
        };
        CachePolicy: {
            scope: components["schemas"]["CacheScope"];
            semantic?: components["schemas"]["SemanticPolicy"] | null;
            ttl_ms: components["schemas"]["Span"];
            wait_ms: components["schemas"]["Span"];
        };
        CacheScope: "key" | "team" | "organisation";
        Caller: {
            actor: string;
            allowed_models: components["schemas"]["AllowedModelsInput"];
            client_url: string | null;
            csrf_token: string | null;
            expires_at: string | null;
            has_quorum: boolean;
            label: string | null;
            mcp: string[];
            node: number;
            owner: components["schemas"]["Owner"];
            permissions: string[];
            role: components["schemas"]["Role"];
            roles: string[];
            scope: string;
        };
        Certificate: {
            root: string;
            since: string;
            until: string;
        };
        CheckPath: string;
        Cluster: {
            applied: number | null;
            broken_invariant: string | null;
            clock_skew_ms: number | null;
            cluster: string;
            committed: number | null;
            differs_from: number[];
            disk: components["schemas"]["Disk"] | null;
            history: components["schemas"]["History"] | null;
            last_log: number | null;
            leader: number | null;
            lease_left_ms: number;
            members: components["schemas"]["Member"][];
            node: number;
            removed_sessions: components["schemas"]["RemovedSession"][];
            requests_under_way: number | null;
            revocation_bound_ms: number;
            sentence: string;
            snapshot: number | null;
            takes_part: boolean;
            term: number;
            tolerance: number;
            unfit: string | null;
            verdict: string;
        };
        ConnectedAccount: {
            connected_at?: string | null;
            key: number;
            key_label?: components["schemas"]["Text"] | null;
            server: components["schemas"]["Name"];
        };
        ConnectedAccounts: {
            accounts: components["schemas"]["ConnectedAccount"][];
        };
        ContextTier: {
            above: components["schemas"]["Tokens"];
            audio_input?: string | null;
            cache_write?: string | null;
            cache_write_1h?: string | null;
            cached_input?: string | null;
            input: string;
            output: string;
            reasoning?: string | null;
        };
        ContextTiers: components["schemas"]["ContextTier"][];
        CooldownPolicy: {
            failures_max: number;
            pause_ms: components["schemas"]["Span"];
        };
        CostComparison: {
            cost_usd: string;
            days: number;
            input_tokens: number;
            new_cost_usd: string | null;
            output_tokens: number;
            requests: number;
        };
        CurvePoint: {
            best_share: number;
            cost: number;
            quality: number;
            quality_high: number;
            quality_low: number;
        };
        DateOrder: "dmy" | "mdy";
        DecimalMark: "point" | "comma";
        DecisionInput: {
            note: string;
        };
        Deliveries: {
            deliveries: components["schemas"]["TestDelivery"][];
        };
        DeviceLogin: {
            device_code: string;
            expires_in: number;
            interval: number;
            user_code: string;
            verification_uri: string;
            verification_uri_complete: string | null;
        };
        DeviceRequest: {
            device_code: string;
        };
        DeviceState: {
            expires_at?: string;
            state: string;
            token?: string;
        };
        Dialect: "openai" | "anthropic" | "gemini" | "bedrock" | "cohere";
        Disk: {
            fill: string;
            used_permille: number;
        };
        Drift: {
            fields: string[];
            kind: components["schemas"]["DriftKind"];
            object: string;
        };
        DriftKind: "overwritten" | "deleted" | "kept" | "dropped";
        Effort: "minimal" | "low" | "medium" | "high" | "xhigh" | "max";
        Encryption: {
            key: string | null;
            nodes: components["schemas"]["NodeEncryption"][];
            stored_credentials: number;
        };
        EncryptionSummary: {
            key: string | null;
            stored_credentials: number;
        };
        EncryptRequest: {
            ignore_unreachable: boolean;
        };
        EndUserPolicy: "optional" | "required";
        EntraAuth: {
            client_id: components["schemas"]["Name"] | null;
            scope: components["schemas"]["Text"] | null;
            tenant: components["schemas"]["Name"] | null;
        };
        Erasure: {
            at: string;
            complete: boolean;
            kind: string;
            label: string;
            nodes: components["schemas"]["NodeErasure"][];
            organisation: string;
        };
        ErasureList: {
            items: components["schemas"]["Erasure"][];
            next_cursor?: string | null;
        };
        ErasurePlan: {
            deleted_budgets: components["schemas"]["BudgetSummary"][];
            erasure: components["schemas"]["Erasure"] | null;
            offboarding: components["schemas"]["Offboarding"] | null;
            organisation: string;
            out_of_reach: string[];
            requests: number;
            subject: string;
            warnings: string[];
        };
        ErasureRequest: {
            delete_budgets: boolean;
            dry_run: boolean;
            organisation?: string | null;
            subject: string;
        };
        ErrorDetails: {
            code: string;
            message: string;
            next: string;
        };
        ErrorResponse: {
            error: components["schemas"]["ErrorDetails"];
        };
        Event: {
            at: string;
            by: string;
            kind: string;
            number: number;
            reason: string | null;
            what: string;
        };
        EventList: {
            items: components["schemas"]["Event"][];
            next_cursor?: string | null;
        };
        Explanation: {
            auto_resolve: components["schemas"]["AutoResolveRule"];
            bucket: string | null;
            crash_charged: components["schemas"]["AmountInput"];
            debt: components["schemas"]["AmountInput"];
            default?: string | null;
            earlier_windows?: components["schemas"]["Explanation"][];
            editable?: boolean;
            end_users: number | null;
            end_users_max: number | null;
            excess: components["schemas"]["AmountInput"];
            explanation?: string;
            forecast?: components["schemas"]["Forecast"] | null;
            free: components["schemas"]["AmountInput"];
            granted: components["schemas"]["AmountInput"];
            held: components["schemas"]["AmountInput"];
            holdings: components["schemas"]["Holding"][];
            id: number;
            in_doubt: components["schemas"]["AmountInput"];
            increase?: components["schemas"]["Increase"] | null;
            limit: components["schemas"]["AmountInput"];
            made_from: number | null;
            members?: number | null;
            mode: string;
            month_starts?: number | null;
            overrun: components["schemas"]["AmountInput"];
            overspend: components["schemas"]["AmountInput"];
            partial?: boolean | null;
            remaining: components["schemas"]["AmountInput"] | null;
            reserve: string;
            resolutions?: components["schemas"]["Resolution"][];
            revision: number;
            spent: components["schemas"]["AmountInput"];
            spent_at_most: components["schemas"]["AmountInput"];
            subject: string;
            subject_label?: string;
            time_zone: string | null;
            unit: string;
            used: components["schemas"]["AmountInput"];
            waiting: number;
            week_starts: string | null;
            window: string | null;
            window_end: string | null;
            window_end_local: string | null;
            window_start: string | null;
            year_starts?: string | null;
        };
        Failure: {
            has_provider_message: boolean;
            limit: components["schemas"]["RefusingLimit"] | null;
            model: string | null;
            provider_code: string | null;
            provider_message: string | null;
            summary: string;
        };
        Fallbacks: {
            budget: components["schemas"]["Name"][];
            content_policy: components["schemas"]["Name"][];
            context_window: components["schemas"]["Name"][];
        };
        Feedback: {
            comment?: string | null;
            name?: string | null;
            request_id: string;
            score: number;
        };
        FileDifferences: {
            nodes: components["schemas"]["NodeDifferences"][];
            silent_nodes: number[];
        };
        FileReceiver: {
            kind: components["schemas"]["ReceiverKind"];
            name: components["schemas"]["Name"];
        };
        FinalizeRequest: {
            accept_refusals: boolean;
            from: number;
            services: {
                [key: string]: components["schemas"]["ObjectOptions"];
            };
        };
        Forecast: {
            exhausted_at: string | null;
            spent_at_end: components["schemas"]["AmountInput"];
        };
        Founded: {
            admin_token: string;
            cluster: number;
            cluster_id: string;
            node: number;
        };
        Fraction: number | string;
        Guardrail: {
            action: components["schemas"]["GuardrailAction"];
            applies_to: components["schemas"]["AppliesTo"];
            bedrock_id?: components["schemas"]["Name"] | null;
            bedrock_version?: components["schemas"]["Name"] | null;
            created_at: string;
            entities?: components["schemas"]["Text"][];
            fail_open?: boolean;
            kind: components["schemas"]["GuardrailKind"];
            label?: components["schemas"]["Text"] | null;
            language?: components["schemas"]["Name"] | null;
            model?: components["schemas"]["Name"] | null;
            name: components["schemas"]["Name"];
            only_new_messages?: boolean | null;
            patterns?: string[];
            provider?: components["schemas"]["Name"] | null;
            region?: string | null;
            revision: number;
            score_min?: components["schemas"]["Fraction"] | null;
            stream_window_chars?: number | null;
            timeout_ms?: components["schemas"]["Span"] | null;
            updated_at: string;
            words?: string[];
            zero_retention?: boolean | null;
        };
        GuardrailAction: "observe" | "block" | "mask" | "pseudonymize";
        GuardrailKind: "pii" | "secrets" | "words" | "patterns" | "webhook" | "presidio" | "openai_moderation" | "bedrock";
        GuardrailList: {
            items: components["schemas"]["Guardrail"][];
            next_cursor?: string | null;
        };
        GuardrailResult: {
            found?: string;
            name: string;
            result: string;
            stage: string;
        };
        GuardrailSpec: {
            action: components["schemas"]["GuardrailAction"];
            applies_to: components["schemas"]["AppliesTo"];
            bedrock_id?: components["schemas"]["Name"] | null;
            bedrock_version?: components["schemas"]["Name"] | null;
            entities?: components["schemas"]["Text"][];
            fail_open?: boolean;
            kind: components["schemas"]["GuardrailKind"];
            label?: components["schemas"]["Text"] | null;
            language?: components["schemas"]["Name"] | null;
            model?: components["schemas"]["Name"] | null;
            name: components["schemas"]["Name"];
            only_new_messages?: boolean | null;
            patterns?: string[];
            provider?: components["schemas"]["Name"] | null;
            region?: string | null;
            score_min?: components["schemas"]["Fraction"] | null;
            stream_window_chars?: number | null;
            timeout_ms?: components["schemas"]["Span"] | null;
            words?: string[];
            zero_retention?: boolean | null;
        };
        HandOver: {
            from: number;
            to: number;
        };
        HealthCheck: {
            interval_ms: components["schemas"]["Span"];
            path: components["schemas"]["CheckPath"];
            timeout_ms: components["schemas"]["Span"];
        };
        HealthList: {
            items: components["schemas"]["ModelHealth"][];
            missing_nodes: components["schemas"]["MissingNode"][];
            next_cursor?: string | null;
            partial: boolean;
            window_ms: number;
        };
        History: {
            applied: number;
            sha256: string;
        };
        Holding: {
            doubt_ends: string | null;
            granted: components["schemas"]["AmountInput"];
            node: number;
            outstanding: components["schemas"]["AmountInput"];
            reserved: components["schemas"]["AmountInput"] | null;
            returned: components["schemas"]["AmountInput"];
            session: number;
            since: string;
            spent_at_least: components["schemas"]["AmountInput"];
            spent_at_most: components["schemas"]["AmountInput"];
            state: string;
            used: components["schemas"]["AmountInput"];
        };
        IdentifierPattern: {
            length_max: number;
            length_min: number;
            punctuation?: string | null;
            starts_with_letter: boolean;
        };
        ImportedPerson: {
            address: string;
            change: string;
            invitation: string;
            limits: string[];
            line: number;
            link: string | null;
            role: string | null;
            team: string | null;
            user: string;
        };
        Increase: {
            amount: components["schemas"]["AmountInput"];
            parts?: components["schemas"]["IncreasePart"][];
            until: string;
        };
        IncreaseInput: {
            amount: components["schemas"]["AmountInput"];
            duration_ms?: number | null;
        };
        IncreasePart: {
            amount: components["schemas"]["AmountInput"];
            request: number | null;
            until: string;
        };
        IncreaseRequest: {
            amount: components["schemas"]["AmountInput"];
            asked_at: string;
            budget: number;
            decidable: boolean;
            decided_by: string | null;
            expires_at: string;
            id: number;
            limit: components["schemas"]["OwnLimit"] | null;
            note: string | null;
            reason: string;
            requester: string;
            state: string;
            subject: string;
            subject_label: string;
            unit: string;
            until: string | null;
        };
        IncreaseRequestList: {
            items: components["schemas"]["IncreaseRequest"][];
            next_cursor?: string | null;
        };
        InFlight: {
            budgets: number;
            requests: number | null;
        };
        Invitation: {
            expires_at: string;
            id: number;
            role: components["schemas"]["Role"];
            state: string;
            team: string;
            token?: string;
            user: string;
        };
        InvitationList: {
            items: components["schemas"]["Invitation"][];
            next_cursor?: string | null;
        };
        InvitationRequest: {
            expires_in_ms?: components["schemas"]["Span"] | null;
            role: components["schemas"]["InvitedRole"];
            team: components["schemas"]["Name"];
            user: string;
        };
        InvitedRole: "member" | "team_admin";
        Invitees: "new" | "again" | "none";
        Job: {
            deadline: string;
            held_usd: string;
            holds: components["schemas"]["JobHold"][];
            id: string;
            key: number | null;
            kind: string;
            opened_at: string;
            organisation: string | null;
            provider: string;
            provider_id: string | null;
            request_id: string;
            requests: number;
            routes: string[];
            team: string | null;
            user: string | null;
        };
        JobHold: {
            amount: components["schemas"]["AmountInput"];
            budget: number;
            subject: string;
            unit: string;
        };
        JobList: {
            items: components["schemas"]["Job"][];
            next_cursor?: string | null;
        };
        Joined: {
            node: number;
        };
        JoinRequest: {
            token: string;
        };
        JoinToken: {
            created_at?: string;
            created_by?: string;
            expires_at?: string;
            id: string;
            token?: string;
            uses_left?: number;
        };
        JoinTokenList: {
            items: components["schemas"]["JoinToken"][];
            next_cursor?: string | null;
        };
        JoinTokenRequest: {
            ttl_ms: number | null;
            uses: number | null;
        };
        Key: {
            allowed_addresses: components["schemas"]["AddressRange"][];
            allowed_models?: components["schemas"]["AllowedModelsInput"];
            balances?: components["schemas"]["BudgetSpend"][];
            bounds: components["schemas"]["BoundPolicy"];
            class: components["schemas"]["KeyClass"];
            created_at: string;
            created_by: string | null;
            delegate?: boolean | null;
            dependent_keys?: components["schemas"]["KeySummary"][];
            disabled_by?: components["schemas"]["Role"];
            effective_bounds_mode?: components["schemas"]["BoundMode"];
            effective_without_quorum?: components["schemas"]["WithoutQuorum"];
            end_user: components["schemas"]["EndUserPolicy"];
            expires_at: string | null;
            expires_in_ms: components["schemas"]["Span"] | null;
            guardrails: components["schemas"]["Name"][];
            id: number;
            label: components["schemas"]["Text"] | null;
            mcp: string[] | null;
            old_secret_valid_until: string | null;
            on_revocation: components["schemas"]["OnRevocation"];
            owner: components["schemas"]["Owner"];
            passthrough: components["schemas"]["Name"][];
            read_bodies: boolean;
            record_bodies: boolean;
            region: components["schemas"]["Name"] | null;
            request_tags: components["schemas"]["Tags"];
            revision: number;
            revoked_at: string | null;
            role: components["schemas"]["Role"];
            running_keys?: components["schemas"]["KeySummary"][];
            secret?: string;
            state: string;
            stopped_by: string | null;
            tags: components["schemas"]["Tags"];
            updated_at: string;
            warning?: string;
            withdrawn?: components["schemas"]["Withdrawn"];
            without_quorum: components["schemas"]["QuorumMode"];
            zero_retention: boolean;
        };
        KeyClass: "interactive" | "background";
        KeyEntry: {
            allowed_addresses: components["schemas"]["AddressRange"][];
            allowed_models: components["schemas"]["RouteName"][] | null;
            bounds: components["schemas"]["BoundPolicy"];
            budgets?: components["schemas"]["NewBudget"][];
            class: components["schemas"]["KeyClass"];
            delegate?: boolean | null;
            disabled: boolean | null;
            end_user: components["schemas"]["EndUserPolicy"];
            expires_at: string | null;
            guardrails: components["schemas"]["Name"][];
            id: number | null;
            label: string;
            mcp: string[] | null;
            on_revocation: components["schemas"]["OnRevocation"];
            organisation: components["schemas"]["Name"] | null;
            passthrough: components["schemas"]["Name"][];
            record_bodies: boolean;
            region: components["schemas"]["Name"] | null;
            request_tags: components["schemas"]["Tags"];
            secret: string;
            sha256: string | null;
            tags: components["schemas"]["Tags"];
            team: components["schemas"]["Name"] | null;
            user: components["schemas"]["Name"] | null;
            without_quorum: components["schemas"]["QuorumMode"];
            zero_retention: boolean;
        };
        KeyInput: {
            allowed_addresses: components["schemas"]["AddressRange"][];
            allowed_models?: components["schemas"]["AllowedModelsInput"];
            bounds: components["schemas"]["BoundPolicy"];
            class: components["schemas"]["KeyClass"];
            created_by: string | null;
            delegate?: boolean | null;
            end_user: components["schemas"]["EndUserPolicy"];
            expires_at: string | null;
            expires_in_ms: components["schemas"]["Span"] | null;
            guardrails: components["schemas"]["Name"][];
            label: components["schemas"]["Text"] | null;
            mcp: string[] | null;
            on_revocation: components["schemas"]["OnRevocation"];
            owner: components["schemas"]["Owner"];
            passthrough: components["schemas"]["Name"][];
            read_bodies: boolean;
            record_bodies: boolean;
            region: components["schemas"]["Name"] | null;
            request_tags: components["schemas"]["Tags"];
            stopped_by: string | null;
            tags: components["schemas"]["Tags"];
            without_quorum: components["schemas"]["QuorumMode"];
            zero_retention: boolean;
        };
        KeyList: {
            items: components["schemas"]["Key"][];
            next_cursor?: string | null;
        };
        KeySummary: {
            id: number;
            label: string | null;
            owner: components["schemas"]["Owner"];
            role: components["schemas"]["Role"];
        };
        KeySummaryList: {
            items: components["schemas"]["KeySummary"][];
            next_cursor?: string | null;
        };
        LabelRequest: {
            version?: number | null;
            versions?: {
                [key: string]: number;
            } | null;
        };
        LastError: {
            at: string;
            code: string;
            status: number | null;
        };
        LearningPolicy: {
            judge_error_rate: components["schemas"]["Fraction"];
            judge_route?: components["schemas"]["RouteName"] | null;
            pacing_quality_min?: components["schemas"]["Fraction"] | null;
            sample_rate: components["schemas"]["Fraction"];
            shadow: boolean;
        };
        LearningReport: {
            best_target: string;
            checked_share: number;
            confidence: number;
            curve: components["schemas"]["CurvePoint"][];
            examples: number;
            expected?: components["schemas"]["CurvePoint"] | null;
            pacing_quality_min?: number | null;
            pinned: boolean;
            quality_min: number;
            ratings: number;
            route: string;
            shadow: boolean;
            state: string;
            summary: string;
            targets: components["schemas"]["TargetUsage"][];
            totals: components["schemas"]["LearningSpend"];
            version?: number | null;
            versions: components["schemas"]["RouterSummary"][];
            warnings: string[];
        };
        LearningSpend: {
            cheaper_requests: number;
            control_conversations: number;
            cost_usd: string;
            failed_samples: number;
            last_failure?: string | null;
            learning_cost_usd: string;
            net_saved_usd: string;
            no_saving_requests: number;
            paced_requests: number;
            paced_saved_usd: string;
            requests: number;
            routed_conversations: number;
            samples: number;
            saved_high_usd?: string | null;
            saved_low_usd?: string | null;
            saved_usd: string;
            shadow_saved_usd: string;
            unfamiliar_requests: number;
        };
        Levels: {
            max: number;
            min: number;
        };
        ListedModel: {
            context_tokens?: number | null;
            id: string;
        };
        LogFilter: {
            level: string;
        };
        LoginMethods: {
            initialised: boolean;
            sso_url: string | null;
        };
        LoginRequest: {
            token: string;
        };
        LoginToken: {
            expires_at: string;
            token: string;
        };
        Machine: {
            admin_address?: string;
            certificate?: components["schemas"]["Validity"] | null;
            clock_ahead_ms: number | null;
            disk: components["schemas"]["Disk"] | null;
            equal_at: number | null;
            is_voter: boolean;
            lag: number | null;
            name?: string;
            node: number;
            peer_address: string;
            release?: string;
            requests: number | null;
            round_trip_ms?: number | null;
            silent_ms: number | null;
            standing?: string;
            unfit: string | null;
            zone?: string | null;
        };
        Machines: {
            applied: number | null;
            authority_until_ms: number | null;
            broken_invariant: string | null;
            clock_skew_ms: number | null;
            cluster: string;
            differs_from: number[];
            disk: components["schemas"]["Disk"] | null;
            encryption: components["schemas"]["EncryptionSummary"];
            leader: number | null;
            lease_left_ms: number;
            members: components["schemas"]["Machine"][];
            node: number;
            provider_problems: string[];
            removed_sessions: components["schemas"]["RemovedSession"][];
            round_trip_limit_ms: number | null;
            sessions_in_doubt: number;
            snapshot: number | null;
            time_ms: number;
            unfit: string | null;
        };
        ManagedFields: {
            files: components["schemas"]["ManagingFile"][];
        };
        ManagingFile: {
            fields: string[];
            source: string;
        };
        McpApproval: {
            tools: {
                [key: string]: string;
            };
        };
        McpFault: {
            name: string;
            reason: string;
        };
        McpHealth: {
            faults: components["schemas"]["McpFault"][];
            problem?: string | null;
            revision?: string | null;
            state: components["schemas"]["McpState"];
            tools?: number | null;
        };
        McpLogin: {
            key: number;
            key_label?: components["schemas"]["Text"] | null;
            updated_at: string;
            user?: components["schemas"]["Name"] | null;
        };
        McpLogins: {
            items: components["schemas"]["McpLogin"][];
            next_cursor?: string | null;
        };
        McpLogout: {
            key: number;
        };
        McpOAuth: {
            audience?: components["schemas"]["Text"] | null;
            authorization_url?: string | null;
            client_id?: components["schemas"]["Text"] | null;
            client_secret?: string | null;
            grant: components["schemas"]["OAuthGrantType"];
            scopes?: components["schemas"]["Text"][];
            token_url?: string | null;
        };
        McpServer: {
            created_at: string;
            credential?: string | null;
            description?: components["schemas"]["Text"] | null;
            forward_headers?: string[];
            guardrails?: components["schemas"]["Name"][];
            headers?: {
                [key: string]: string;
            };
            name: components["schemas"]["Name"];
            oauth?: components["schemas"]["McpOAuth"] | null;
            pin_tools?: boolean;
            price?: components["schemas"]["UnitPrice"] | null;
            prices?: {
                [key: string]: components["schemas"]["UnitPrice"];
            };
            region?: string | null;
            revision: number;
            send_caller?: boolean | null;
            timeouts: components["schemas"]["McpTimeouts"];
            tls?: components["schemas"]["ProviderTls"] | null;
            updated_at: string;
            url: string;
            zero_retention?: boolean | null;
        };
        McpServerList: {
            items: components["schemas"]["McpServer"][];
            next_cursor?: string | null;
        };
        McpServerSpec: {
            credential?: string | null;
            description?: components["schemas"]["Text"] | null;
            forward_headers?: string[];
            guardrails?: components["schemas"]["Name"][];
            headers?: {
                [key: string]: string;
            };
            name: components["schemas"]["Name"];
            oauth?: components["schemas"]["McpOAuth"] | null;
            pin_tools?: boolean;
            price?: components["schemas"]["UnitPrice"] | null;
            prices?: {
                [key: string]: components["schemas"]["UnitPrice"];
            };
            region?: string | null;
            send_caller?: boolean | null;
            timeouts: components["schemas"]["McpTimeouts"];
            tls?: components["schemas"]["ProviderTls"] | null;
            url: string;
            zero_retention?: boolean | null;
        };
        McpState: "healthy" | "faulty" | "needs_caller" | "down";
        McpTimeouts: {
            connect_ms: components["schemas"]["Span"];
            list_ms: components["schemas"]["Span"];
            total_ms: components["schemas"]["Span"];
        };
        McpTool: {
            approved_definition: unknown;
            definition: unknown;
            digest: string;
            fault?: string | null;
            merged_name: string;
            name: string;
            price?: components["schemas"]["UnitPrice"] | null;
            state: string;
        };
        McpTools: {
            error?: string | null;
            instructions?: components["schemas"]["McpTool"] | null;
            items: components["schemas"]["McpTool"][];
            next_cursor?: string | null;
            unlisted: string[];
        };
        MediaKind: "image" | "audio" | "file";
        MediaTokensMax: {
            audio: components["schemas"]["Tokens"] | null;
            file: components["schemas"]["Tokens"] | null;
            image: components["schemas"]["Tokens"] | null;
        };
        Member: {
            clock_ahead_ms: number | null;
            disk: components["schemas"]["Disk"] | null;
            equal_at: number | null;
            is_voter: boolean;
            lag: number | null;
            node: number;
            peer_address: string;
            requests: number | null;
            silent_ms: number | null;
            unfit: string | null;
        };
        MissingNode: {
            node: number;
            reason: string;
        };
        Model: {
            base_model?: string | null;
            catalogue?: {
                [key: string]: unknown;
            };
            completed?: {
                [key: string]: unknown;
            };
            context_tokens?: components["schemas"]["Tokens"] | null;
            cooldown?: components["schemas"]["CooldownPolicy"] | null;
            created_at: string;
            media_tokens_max: components["schemas"]["MediaTokensMax"];
            name: components["schemas"]["Name"];
            output_limit_parameter: components["schemas"]["OutputLimitParameter"];
            output_tokens_max: components["schemas"]["Tokens"];
            parameters?: components["schemas"]["Parameters"] | null;
            price?: components["schemas"]["Prices"] | null;
            prompt_overhead: components["schemas"]["PromptOverhead"];
            provider: components["schemas"]["Name"];
            region: components["schemas"]["Name"] | null;
            request_rules?: components["schemas"]["RequestRules"] | null;
            revision: number;
            takes: components["schemas"]["Ability"][] | null;
            tokenizer: components["schemas"]["Tokenizer"] | null;
            unlisted?: components["schemas"]["UnlistedModels"] | null;
            updated_at: string;
            upstream_model: components["schemas"]["Text"];
            zero_retention: boolean;
        };
        ModelHealth: {
            credentials_rejected: boolean;
            error_rate: number;
            errors: number;
            last_error: components["schemas"]["LastError"] | null;
            latency_p50_ms: number | null;
            latency_p95_ms: number | null;
            latency_p99_ms: number | null;
            model?: string;
            provider: string;
            requests: number;
            state: string;
        };
        ModelList: {
            items: components["schemas"]["Model"][];
            next_cursor?: string | null;
        };
        ModelSpec: {
            base_model?: string | null;
            context_tokens?: components["schemas"]["Tokens"] | null;
            cooldown?: components["schemas"]["CooldownPolicy"] | null;
            media_tokens_max: components["schemas"]["MediaTokensMax"];
            name: components["schemas"]["Name"];
            output_limit_parameter: components["schemas"]["OutputLimitParameter"];
            output_tokens_max: components["schemas"]["Tokens"];
            parameters?: components["schemas"]["Parameters"] | null;
            price?: components["schemas"]["Prices"] | null;
            prompt_overhead: components["schemas"]["PromptOverhead"];
            provider: components["schemas"]["Name"];
            region: components["schemas"]["Name"] | null;
            request_rules?: components["schemas"]["RequestRules"] | null;
            takes: components["schemas"]["Ability"][] | null;
            tokenizer: components["schemas"]["Tokenizer"] | null;
            unlisted?: components["schemas"]["UnlistedModels"] | null;
            upstream_model: components["schemas"]["Text"];
            zero_retention: boolean;
        };
        MonthName: "january" | "february" | "march" | "april" | "may" | "june" | "july" | "august" | "september" | "october" | "november" | "december";
        Multiplier: string;
        Name: string;
        NewBudget: {
            auto_resolve: components["schemas"]["AutoResolveRule"] | null;
            bucket?: components["schemas"]["RefillName"];
            limit: components["schemas"]["AmountInput"];
            month_starts: number | null;
            reserve?: components["schemas"]["ReserveName"];
            time_zone: string | null;
            unit: components["schemas"]["UnitName"];
            week_starts?: components["schemas"]["WeekdayName"];
            window?: components["schemas"]["WindowName"];
            year_starts?: components["schemas"]["MonthName"];
        };
        NewKeyInput: {
            allowed_addresses: components["schemas"]["AddressRange"][];
            allowed_models?: components["schemas"]["AllowedModelsInput"];
            bounds: components["schemas"]["BoundPolicy"];
            budgets?: components["schemas"]["NewBudget"][];
            class: components["schemas"]["KeyClass"];
            delegate?: boolean | null;
            end_user: components["schemas"]["EndUserPolicy"];
            expires_at: string | null;
            expires_in_ms: components["schemas"]["Span"] | null;
            guardrails: components["schemas"]["Name"][];
            label: components["schemas"]["Text"] | null;
            mcp: string[] | null;
            on_revocation: components["schemas"]["OnRevocation"];
            owner: components["schemas"]["Owner"];
            passthrough: components["schemas"]["Name"][];
            read_bodies: boolean;
            record_bodies: boolean;
            region: components["schemas"]["Name"] | null;
            request_tags: components["schemas"]["Tags"];
            role: components["schemas"]["Role"];
            tags: components["schemas"]["Tags"];
            without_quorum: components["schemas"]["QuorumMode"];
            zero_retention: boolean;
        };
        Node: {
            admin_address: string;
            budgets_held: number;
            caught_up_ms: number | null;
            certificate_until: string | null;
            has_seat: boolean;
            id: number;
            is_reachable: boolean | null;
            is_to_be_replaced: boolean;
            lag: number | null;
            may_vote: boolean;
            name: string;
            peer_address: string;
            release: string;
            replaces: number | null;
            role: string;
            silent_ms: number | null;
            since: string;
            standing: components["schemas"]["Standing"];
            starts: number;
            zone: string | null;
        };
        NodeAction: "drain" | "undrain" | "remove" | "replace" | "promote" | "demote" | "confirm_off";
        NodeCertificate: {
            certificate: components["schemas"]["Certificate"] | null;
            is_awaited: boolean;
            name: string;
            node: number;
        };
        NodeDifferences: {
            differences: string[];
            file: string;
            node: number;
        };
        NodeEncryption: {
            error: string | null;
            keys: string[] | null;
            node: number;
            scrubbed_for: string | null;
        };
        NodeErasure: {
            node: number;
            problem: string | null;
            state: string;
        };
        NodeLevels: {
            knows_next: boolean;
            levels: components["schemas"]["Levels"];
            name: string;
            node: number;
            release: string;
        };
        NodeList: {
            items: components["schemas"]["Node"][];
            next_cursor?: string | null;
        };
        OAuthGrantType: "client_credentials" | "token_exchange" | "authorization_code";
        ObjectOptions: {
            base_model?: components["schemas"]["Text"] | null;
            only_new_messages?: boolean | null;
            proxy?: string | null;
            region?: components["schemas"]["Name"] | null;
            send_caller?: boolean | null;
            smtp_oauth?: components["schemas"]["SmtpOauth"] | null;
            zero_retention?: boolean | null;
        };
        Offboarding: {
            cancelled_jobs: string[];
            deactivated_users: string[];
            deleted: string[];
            deleted_budgets: components["schemas"]["BudgetSummary"][];
            deleted_receivers: string[];
            deleted_soft_budgets: components["schemas"]["BudgetSummary"][];
            moved_users: string[];
            revision: number;
            revoked_keys: components["schemas"]["KeySummary"][];
            running_jobs: string[];
            running_keys: components["schemas"]["KeySummary"][];
            running_receivers: string[];
            subject: string;
            withdrawn?: components["schemas"]["Withdrawn"];
        };
        OffboardRequest: {
            dry_run: boolean;
            subject: string;
        };
        OnRevocation: "finish_streams" | "cut_streams";
        OpenAiApi: "chat" | "responses" | "responses_for_tools" | "responses_for_tools_with_effort";
        Options: {
            bounds?: components["schemas"]["BoundOptions"];
            delegate?: boolean | null;
            price_source?: components["schemas"]["PriceSource"] | null;
            without_quorum?: components["schemas"]["WithoutQuorum"] | null;
        };
        Organisation: {
            allowed_models?: components["schemas"]["RouteName"][] | null;
            balances?: components["schemas"]["BudgetSpend"][];
            bounds?: {
                mode?: ("strict" | "estimate") | null;
            };
            created_at: string;
            delegate?: boolean | null;
            description: components["schemas"]["Text"] | null;
            disabled?: boolean;
            disabled_by?: components["schemas"]["Role"] | null;
            display_name?: components["schemas"]["Text"] | null;
            guardrails?: components["schemas"]["Name"][];
            markup?: components["schemas"]["Multiplier"] | null;
            mcp?: string[] | null;
            name: components["schemas"]["Name"];
            revision: number;
            updated_at: string;
            without_quorum?: ("closed" | "grant_only" | "open") | null;
        };
        OrganisationList: {
            items: components["schemas"]["Organisation"][];
            next_cursor?: string | null;
        };
        OrganisationSpec: {
            allowed_models?: components["schemas"]["RouteName"][] | null;
            bounds?: {
                mode?: ("strict" | "estimate") | null;
            };
            delegate?: boolean | null;
            description: components["schemas"]["Text"] | null;
            disabled?: boolean;
            disabled_by?: components["schemas"]["Role"] | null;
            display_name?: components["schemas"]["Text"] | null;
            guardrails?: components["schemas"]["Name"][];
            markup?: components["schemas"]["Multiplier"] | null;
            mcp?: string[] | null;
            name: components["schemas"]["Name"];
            without_quorum?: ("closed" | "grant_only" | "open") | null;
        };
        OutputLimitParameter: "max_tokens" | "max_completion_tokens";
        Owner: {
            organisation: components["schemas"]["Name"] | null;
            team: components["schemas"]["Name"] | null;
            user: components["schemas"]["Name"] | null;
        };
        OwnLimit: {
            bucket: string | null;
            budget: number;
            limit: components["schemas"]["AmountInput"];
            overspend: components["schemas"]["AmountInput"];
            remaining: components["schemas"]["AmountInput"] | null;
            subject: string;
            subject_label: string;
            time_zone: string | null;
            unit: string;
            used: components["schemas"]["AmountInput"];
            warning: string | null;
            window: string | null;
            window_end: string | null;
            window_start: string | null;
        };
        OwnSpend: {
            cost_usd: string;
            partial: boolean;
            requests: number;
            total_tokens: number;
        };
        OwnUsage: {
            limits: components["schemas"]["OwnLimit"][];
            mcp: string[];
            models: string[];
            name: string;
            requests: components["schemas"]["IncreaseRequest"][];
            spend: components["schemas"]["OwnSpend"] | null;
            spender: string | null;
        };
        Parameters: {
            default?: {
                [key: string]: unknown;
            };
            drop?: string[];
            drop_unsupported?: string[];
            forced?: {
                [key: string]: unknown;
            };
        };
        PassthroughPath: {
            method: string;
            path: string;
            price?: components["schemas"]["UnitPrice"] | null;
            price_max?: components["schemas"]["UnitPrice"] | null;
            tokens_max?: components["schemas"]["Tokens"] | null;
            unit_price?: components["schemas"]["UnitPrice"] | null;
            units?: string | null;
        };
        PendingPrice: {
            changes: components["schemas"]["PriceChange"][];
            entry: string;
            models: string[];
        };
        PeopleImport: {
            new_teams: string[];
            people: components["schemas"]["ImportedPerson"][];
            problems: string[];
            warnings: string[];
        };
        PeopleRequest: {
            console_url: string;
            content: string;
            dry_run: boolean;
            invite?: components["schemas"]["Invitees"];
            links: boolean;
            team?: components["schemas"]["Name"] | null;
        };
        Plan: {
            changes_anything: boolean;
            checks: components["schemas"]["PlanCheck"][];
            hand_over: components["schemas"]["HandOver"] | null;
            in_flight?: components["schemas"]["InFlight"];
            is_refused: boolean;
            quorum_after: number;
            quorum_before: number;
            revision: number;
            sentence: string;
            tolerance: components["schemas"]["Tolerance"];
            voters_after: number[];
            voters_before: number[];
        };
        PlanCheck: {
            text: string;
            verdict: string;
        };
        PlanResult: {
            autopilot?: components["schemas"]["Autopilot"];
            plan: components["schemas"]["Plan"];
            result: string;
        };
        PlaygroundRequest: {
            key: string;
            request: {
                [key: string]: unknown;
            };
        };
        PlaygroundResult: {
            body: unknown;
            headers: {
                [key: string]: string;
            };
            status: number;
        };
        PreviousPeriod: {
            from: string;
            missing_records: number | null;
            to: string;
            total: components["schemas"]["Spend"];
        };
        PreviousSpend: {
            cost_usd: string;
            requests: number;
            total_tokens: number;
        };
        PriceApprovalRequest: {
            all: boolean;
            dry_run: boolean;
            entries: string[];
            version: number | null;
        };
        PriceChange: {
            field: string;
            new: unknown;
            old: unknown;
        };
        PriceDifference: {
            field: string;
            model: string;
            new: unknown;
            old: unknown;
            upstream_model: string;
        };
        PriceLoad: {
            at: string;
            entries: number;
            revision: number;
            source: string;
        };
        PriceRollbackRequest: {
            dry_run: boolean;
            version: number | null;
        };
        Prices: {
            audio_input: string | null;
            audio_output: string | null;
            cache_write: string | null;
            cache_write_1h: string | null;
            cached_audio_input: string | null;
            cached_image_input: string | null;
            cached_input: string | null;
            context_tiers: components["schemas"]["ContextTiers"] | null;
            image_input: string | null;
            image_output: string | null;
            input: string | null;
            output: string | null;
            per_call: components["schemas"]["ToolFees"];
            per_character: components["schemas"]["UnitPrice"] | null;
            per_image: components["schemas"]["UnitPrice"] | null;
            per_request: components["schemas"]["UnitPrice"] | null;
            per_search: components["schemas"]["UnitPrice"] | null;
            per_second: components["schemas"]["UnitPrice"] | null;
            reasoning: string | null;
            regions: components["schemas"]["RegionPrices"];
            service_tiers: components["schemas"]["ServiceTierPrices"];
        };
        PriceSource: {
            interval_ms?: components["schemas"]["Span"] | null;
            urls: string[];
        };
        PriceStatus: {
            age_days: number;
            builtin_date: string;
            entries: number;
            is_in_use: boolean;
            is_overdue: boolean;
            loads: components["schemas"]["PriceLoad"][];
            outdated_models: string[];
            pending: components["schemas"]["PendingPrice"][];
            pending_count: number;
            refreshed_at: string | null;
            source_failure: string | null;
            source_interval_ms: number | null;
            source_urls: string[];
            version: number;
        };
        PriceUpdate: {
            differences: components["schemas"]["PriceDifference"][];
            entries_added: number;
            entries_changed: number;
            entries_waiting: number;
            incomplete: string[];
            is_stored: boolean | null;
            models: number;
            names_omitted: number;
            revision: number | null;
            unpriced: string[];
            version: number;
            waiting: components["schemas"]["PriceDifference"][];
        };
        PriceUpdateRequest: {
            dry_run: boolean;
            file: string | null;
            from_source: boolean;
            version: number | null;
        };
        Prompt: {
            created_at: string;
            description: string | null;
            labels: {
                [key: string]: {
                    [key: string]: number;
                };
            };
            latest: number | null;
            name: string;
            revision: number;
            updated_at: string;
            versions: number[];
        };
        PromptDiff: {
            diff: string;
            from: number;
            name: string;
            to: number;
        };
        PromptDraft: {
            defaults: {
                [key: string]: string;
            };
            description: components["schemas"]["Text"] | null;
            labels: components["schemas"]["Name"][];
            messages: components["schemas"]["PromptMessage"][];
            model: components["schemas"]["RouteName"] | null;
            name: components["schemas"]["Name"];
        };
        PromptList: {
            items: components["schemas"]["Prompt"][];
            next_cursor?: string | null;
        };
        PromptMessage: {
            content: components["schemas"]["Template"];
            role: components["schemas"]["PromptRole"];
        };
        PromptOverhead: {
            per_message: components["schemas"]["Tokens"];
            per_request: components["schemas"]["Tokens"];
        };
        PromptRole: "system" | "user" | "assistant";
        PromptVersion: {
            defaults: {
                [key: string]: string;
            };
            messages: components["schemas"]["PromptMessage"][];
            model: string | null;
            name: string;
            variables: string[];
            version: number;
        };
        Provider: {
            auth: components["schemas"]["Auth"] | null;
            background_share: components["schemas"]["Fraction"] | null;
            base_url?: components["schemas"]["BaseUrl"] | null;
            created_at: string;
            credential: string | string[] | null;
            dialect: components["schemas"]["Dialect"] | null;
            forward_credential: boolean;
            headers: {
                [key: string]: string;
            };
            health_check: components["schemas"]["HealthCheck"] | null;
            http1_only: boolean;
            media_hosts: string[];
            name: components["schemas"]["Name"];
            passthrough: components["schemas"]["PassthroughPath"][];
            price_factor: components["schemas"]["Multiplier"] | null;
            proxy?: string | null;
            retry: components["schemas"]["RetryRules"];
            revision: number;
            timeouts: components["schemas"]["Timeouts"];
            tls: components["schemas"]["ProviderTls"] | null;
            updated_at: string;
            vendor: components["schemas"]["Name"] | null;
            when_client_leaves: components["schemas"]["WhenClientLeaves"];
        };
        ProviderInput: {
            auth: components["schemas"]["Auth"] | null;
            background_share: components["schemas"]["Fraction"] | null;
            base_url?: components["schemas"]["BaseUrl"] | null;
            credential: string | string[] | null;
            dialect: components["schemas"]["Dialect"] | null;
            forward_credential: boolean;
            headers: {
                [key: string]: string;
            };
            health_check: components["schemas"]["HealthCheck"] | null;
            http1_only: boolean;
            media_hosts: string[];
            name: components["schemas"]["Name"];
            passthrough: components["schemas"]["PassthroughPath"][];
            price_factor: components["schemas"]["Multiplier"] | null;
            proxy?: string | null;
            retry: components["schemas"]["RetryRules"];
            timeouts: components["schemas"]["Timeouts"];
            tls: components["schemas"]["ProviderTls"] | null;
            vendor: components["schemas"]["Name"] | null;
            when_client_leaves: components["schemas"]["WhenClientLeaves"];
        };
        ProviderList: {
            items: components["schemas"]["Provider"][];
            next_cursor?: string | null;
        };
        ProviderTest: {
            latency_ms?: number | null;
            message: string;
            models: components["schemas"]["ListedModel"][];
            ok?: boolean | null;
            status?: number | null;
        };
        ProviderTls: {
            ca_file: components["schemas"]["Text"] | null;
            certificate_file: components["schemas"]["Text"] | null;
            key_file: components["schemas"]["Text"] | null;
        };
        Purged: {
            purged: string;
            revision: number;
            silent_nodes: number[];
        };
        PurgeRequest: {
            all: boolean;
            key: number | null;
            organisation: components["schemas"]["Name"] | null;
            route: components["schemas"]["RouteName"] | null;
            team: components["schemas"]["Name"] | null;
            user: components["schemas"]["Name"] | null;
        };
        QuorumMode: "closed" | "grant_only" | "open" | "always_closed";
        ReasoningHistory: "rejected" | "unused" | "claude_signatures" | "reasoning_content" | "reasoning_content_required" | "reasoning_details_required" | "reasoning_only";
        Receiver: {
            created_at: string;
            kind: components["schemas"]["ReceiverKind"];
            name: components["schemas"]["Name"];
            only?: ("budget_threshold" | "budget_forecast" | "spend_anomaly" | "bill_difference" | "bill_check_failed" | "provider_outage" | "credentials_rejected" | "mcp_tool_changed" | "route_retreated" | "samples_failing" | "node_unreachable" | "disk_filling" | "replicas_differ" | "invariant_broken" | "no_quorum" | "test" | "answers_cut" | "increase_requested" | "many_near_limit" | "model_retiring" | "model_unknown" | "price_fall" | "price_source_failed" | "unknown_usage")[];
            revision: number;
            secret?: string | null;
            smtp?: components["schemas"]["Smtp"] | null;
            smtp_oauth?: ("google" | {
                entra: {
                    client_id: string | null;
                    scope: string | null;
                    tenant: string | null;
                };
            }) | null;
            team?: components["schemas"]["Name"] | null;
            to?: components["schemas"]["Text"][];
            updated_at: string;
            url?: string | null;
        };
        ReceiverKind: "webhook" | "slack" | "email";
        ReceiverList: {
            file_receivers: components["schemas"]["FileReceiver"][];
            items: components["schemas"]["Receiver"][];
            next_cursor?: string | null;
        };
        ReceiverSpec: {
            kind: components["schemas"]["ReceiverKind"];
            name: components["schemas"]["Name"];
            only?: ("budget_threshold" | "budget_forecast" | "spend_anomaly" | "bill_difference" | "bill_check_failed" | "provider_outage" | "credentials_rejected" | "mcp_tool_changed" | "route_retreated" | "samples_failing" | "node_unreachable" | "disk_filling" | "replicas_differ" | "invariant_broken" | "no_quorum" | "test" | "answers_cut" | "increase_requested" | "many_near_limit" | "model_retiring" | "model_unknown" | "price_fall" | "price_source_failed" | "unknown_usage")[];
            secret?: string | null;
            smtp?: components["schemas"]["Smtp"] | null;
            smtp_oauth?: ("google" | {
                entra: {
                    client_id: string | null;
                    scope: string | null;
                    tenant: string | null;
                };
            }) | null;
            team?: components["schemas"]["Name"] | null;
            to?: components["schemas"]["Text"][];
            url?: string | null;
        };
        ReconciledWindow: {
            assumed: components["schemas"]["AmountInput"];
            crash_charged: components["schemas"]["AmountInput"];
            held: components["schemas"]["AmountInput"];
            id: number;
            in_doubt: components["schemas"]["AmountInput"];
            ledger: components["schemas"]["AmountInput"];
            overspend: components["schemas"]["AmountInput"];
            recorded: components["schemas"]["AmountInput"];
            subject: string;
            unit: string;
            unrecorded: components["schemas"]["AmountInput"];
            unreported: components["schemas"]["AmountInput"];
            window_end: string | null;
            window_start: string | null;
        };
        Reconciliation: {
            assumed: components["schemas"]["AmountInput"];
            crash_charged: components["schemas"]["AmountInput"];
            earlier_windows: components["schemas"]["ReconciledWindow"][];
            held: components["schemas"]["AmountInput"];
            id: number;
            in_doubt: components["schemas"]["AmountInput"];
            ledger: components["schemas"]["AmountInput"];
            missing_nodes: components["schemas"]["MissingNode"][];
            overspend: components["schemas"]["AmountInput"];
            partial: boolean;
            recorded: components["schemas"]["AmountInput"];
            subject: string;
            unit: string;
            unrecorded: components["schemas"]["AmountInput"];
            unreported: components["schemas"]["AmountInput"];
            window_end: string | null;
            window_start: string | null;
        };
        Record: {
            api?: string | null;
            assumed_cost_usd?: string;
            assumed_tokens?: number;
            attempts?: components["schemas"]["Attempt"][];
            audio_input_tokens?: number;
            audio_output_tokens?: number;
            budgets?: number[];
            cache?: string | null;
            cache_check?: string | null;
            cache_cost_usd?: string | null;
            cache_write_tokens?: number;
            cached_input_tokens?: number;
            charge_usd?: string | null;
            comment?: string | null;
            cost_usd?: string;
            credential?: number | null;
            duration_ms?: number | null;
            end_user?: string | null;
            ended_at: string;
            error?: string | null;
            failure?: components["schemas"]["Failure"] | null;
            finish_reasons?: string | null;
            first_token_ms?: number | null;
            guardrails?: components["schemas"]["GuardrailResult"][];
            id: string;
            image_input_tokens?: number;
            image_output_tokens?: number;
            input_tokens?: number;
            job?: string | null;
            key: number | null;
            key_label?: string | null;
            kind: string;
            model?: string | null;
            name?: string | null;
            node: number;
            operation?: string | null;
            organisation?: string | null;
            output_tokens?: number;
            prompt?: string | null;
            prompt_version?: number | null;
            properties?: {
                [key: string]: string;
            };
            provider?: string | null;
            reasoning_tokens?: number;
            request_id: string;
            response_id?: string | null;
            response_model?: string | null;
            route?: string | null;
            routing_choice?: string | null;
            routing_reason?: string | null;
            routing_version?: number | null;
            run?: number | null;
            run_ancestors?: components["schemas"]["RunAncestor"][];
            run_label?: string | null;
            saved_usd?: string | null;
            score?: number | null;
            session?: string | null;
            started_at?: string | null;
            status?: number | null;
            stream?: boolean;
            tags?: string[];
            team?: string | null;
            total_tokens?: number;
            trace_id?: string | null;
            user?: string | null;
        };
        RecordBodies: {
            request: string | null;
            response: string | null;
            truncated: boolean;
        };
        RecordDetails: {
            api?: string | null;
            assumed_cost_usd?: string;
            assumed_tokens?: number;
            attempts?: components["schemas"]["Attempt"][];
            audio_input_tokens?: number;
            audio_output_tokens?: number;
            bodies?: components["schemas"]["RecordBodies"] | null;
            budgets?: number[];
            cache?: string | null;
            cache_check?: string | null;
            cache_cost_usd?: string | null;
            cache_write_tokens?: number;
            cached_input_tokens?: number;
            charge_usd?: string | null;
            comment?: string | null;
            cost_usd?: string;
            credential?: number | null;
            duration_ms?: number | null;
            end_user?: string | null;
            ended_at: string;
            error?: string | null;
            failure?: components["schemas"]["Failure"] | null;
            feedback: components["schemas"]["Record"][];
            finish_reasons?: string | null;
            first_token_ms?: number | null;
            guardrails?: components["schemas"]["GuardrailResult"][];
            id: string;
            image_input_tokens?: number;
            image_output_tokens?: number;
            input_tokens?: number;
            job?: string | null;
            key: number | null;
            key_label?: string | null;
            kind: string;
            missing_nodes: components["schemas"]["MissingNode"][];
            model?: string | null;
            name?: string | null;
            node: number;
            operation?: string | null;
            organisation?: string | null;
            output_tokens?: number;
            partial: boolean;
            prompt?: string | null;
            prompt_version?: number | null;
            properties?: {
                [key: string]: string;
            };
            provider?: string | null;
            reasoning_tokens?: number;
            related: components["schemas"]["Record"][];
            request_id: string;
            response_id?: string | null;
            response_model?: string | null;
            route?: string | null;
            routing_choice?: string | null;
            routing_reason?: string | null;
            routing_version?: number | null;
            run?: number | null;
            run_ancestors?: components["schemas"]["RunAncestor"][];
            run_label?: string | null;
            saved_usd?: string | null;
            score?: number | null;
            session?: string | null;
            started_at?: string | null;
            status?: number | null;
            stream?: boolean;
            tags?: string[];
            team?: string | null;
            total_tokens?: number;
            trace_id?: string | null;
            user?: string | null;
        };
        RecordList: {
            items: components["schemas"]["Record"][];
            missing_nodes: components["schemas"]["MissingNode"][];
            next_cursor: string | null;
            partial: boolean;
            searched_to?: string | null;
        };
        RefillName: "second" | "minute" | "hour" | "day";
        RefusingLimit: {
            budget: number;
            resets_at: string | null;
            subject: string;
            text: string;
        };
        RegionPrices: {
            endpoint?: components["schemas"]["Multiplier"] | null;
            eu?: components["schemas"]["Multiplier"] | null;
            us?: components["schemas"]["Multiplier"] | null;
        };
        RemovedSession: {
            budgets: number;
            first_budget: number;
            next: string;
            node: number;
            session: number;
        };
        Replacement: {
            audit_entry?: number | null;
            changes: components["schemas"]["AppliedChange"][];
            new: string;
            old: string;
            routes: string[];
            traffic?: components["schemas"]["CostComparison"] | null;
            warnings: string[];
        };
        ReplaceRequest: {
            dry_run: boolean;
            new: string;
            old: string;
        };
        RequestRules: {
            api?: components["schemas"]["OpenAiApi"] | null;
            betas?: string[] | null;
            billing_line?: boolean | null;
            blank_stop_sequences?: boolean | null;
            cache_marks?: boolean | null;
            call_id?: components["schemas"]["IdentifierPattern"] | null;
            efforts?: components["schemas"]["Effort"][] | null;
            embedding_inputs_max?: number | null;
            forced_tool?: boolean | null;
            json_with_tools?: boolean | null;
            late_system_messages?: boolean | null;
            media?: components["schemas"]["MediaKind"][] | null;
            media_in_tool_results?: boolean | null;
            prefill?: boolean | null;
            reasoning_history?: components["schemas"]["ReasoningHistory"] | null;
            reasoning_summaries?: boolean | null;
            rejected_schema_keywords?: string[] | null;
            sampling?: components["schemas"]["SamplingParameter"][] | null;
            sampling_while_thinking?: components["schemas"]["SamplingParameter"][] | null;
            schema_objects?: components["schemas"]["SchemaObjects"] | null;
            stop_sequences_max?: number | null;
            temperature_with_top_p?: boolean | null;
            thinking?: components["schemas"]["ThinkingControl"][] | null;
            thinking_budget_max?: number | null;
            thinking_budget_min?: number | null;
            thinks?: components["schemas"]["Thinks"] | null;
            tool_name?: components["schemas"]["IdentifierPattern"] | null;
            user_after_tool?: boolean | null;
            web_search?: boolean | null;
        };
        ReserveName: "bound" | "estimate";
        Resolution: {
            actor: string;
            at: string;
            node: number;
            reason: string;
            released: components["schemas"]["AmountInput"];
            session: number;
            spent: components["schemas"]["AmountInput"];
        };
        ResolveAll: "as_spent" | "as_reported";
        ResolveJobRequest: {
            provider_id?: string | null;
            spent?: components["schemas"]["AmountInput"] | null;
        };
        ResolveRequest: {
            all?: components["schemas"]["ResolveAll"] | null;
            session?: number | null;
            spent?: components["schemas"]["AmountInput"] | null;
        };
        Responses: {
            DELETE: {
                "/agent-logins/{id}": components["schemas"]["AgentLogin"];
                "/budgets/{id}": unknown;
                "/budgets/{id}/increase": components["schemas"]["Budget"];
                "/guardrails/{name}": unknown;
                "/invitations/{id}": unknown;
                "/login": unknown;
                "/mcp-servers/{name}": unknown;
                "/models/{name}": unknown;
                "/organisations/{name}": unknown;
                "/prompts/{name}": unknown;
                "/prompts/{name}/labels/{label}": components["schemas"]["Prompt"];
                "/prompts/{name}/versions/{version}": components["schemas"]["Prompt"];
                "/providers/{name}": unknown;
                "/receivers/{name}": unknown;
                "/routes/{name}": unknown;
                "/soft-budgets/{id}": unknown;
                "/teams/{name}": unknown;
                "/tokens/{token_id}": unknown;
                "/users/{name}": unknown;
            };
            GET: {
                "/accounts": components["schemas"]["AccountList"];
                "/agent-logins": components["schemas"]["AgentLoginList"];
                "/alerts": components["schemas"]["AlertList"];
                "/audit": components["schemas"]["AuditEntryList"];
                "/authority": components["schemas"]["Authority"];
                "/autopilot": components["schemas"]["Autopilot"];
                "/bills": components["schemas"]["BillList"];
                "/budgets": components["schemas"]["BudgetList"];
                "/budgets/{id}": components["schemas"]["Budget"];
                "/budgets/{id}/explain": components["schemas"]["Explanation"];
                "/budgets/{id}/reconcile": components["schemas"]["Reconciliation"];
                "/cluster": components["schemas"]["Cluster"];
                "/cluster/events": components["schemas"]["EventList"];
                "/cluster/settings": components["schemas"]["Options"];
                "/erasures": components["schemas"]["ErasureList"];
                "/export": components["schemas"]["ApplyRequest"];
                "/file-differences": components["schemas"]["FileDifferences"];
                "/guardrails": components["schemas"]["GuardrailList"];
                "/guardrails/{name}": components["schemas"]["Guardrail"];
                "/health": components["schemas"]["HealthList"];
                "/increase-requests": components["schemas"]["IncreaseRequestList"];
                "/invitations": components["schemas"]["InvitationList"];
                "/jobs": components["schemas"]["JobList"];
                "/keys": components["schemas"]["KeyList"];
                "/keys/{id}": components["schemas"]["Key"];
                "/keys/{id}/dependents": components["schemas"]["KeySummaryList"];
                "/keys/{id}/runs": components["schemas"]["RunList"];
                "/learned-routes/{name}": components["schemas"]["LearningReport"];
                "/log": components["schemas"]["LogFilter"];
                "/login": components["schemas"]["LoginMethods"];
                "/machines": components["schemas"]["Machines"];
                "/managed-fields": components["schemas"]["ManagedFields"];
                "/mcp-servers": components["schemas"]["McpServerList"];
                "/mcp-servers/{name}": components["schemas"]["McpServer"];
                "/mcp-servers/{name}/health": components["schemas"]["McpHealth"];
                "/mcp-servers/{name}/logins": components["schemas"]["McpLogins"];
                "/mcp-servers/{name}/tools": components["schemas"]["McpTools"];
                "/me": components["schemas"]["Caller"];
                "/models": components["schemas"]["ModelList"];
                "/models/{name}": components["schemas"]["Model"];
                "/nodes": components["schemas"]["NodeList"];
                "/nodes/{node}": components["schemas"]["Node"];
                "/openapi.json": unknown;
                "/organisations": components["schemas"]["OrganisationList"];
                "/organisations/{name}": components["schemas"]["Organisation"];
                "/own": components["schemas"]["OwnUsage"];
                "/own/accounts": components["schemas"]["ConnectedAccounts"];
                "/prices": components["schemas"]["PriceStatus"];
                "/prompts": components["schemas"]["PromptList"];
                "/prompts/{name}": components["schemas"]["Prompt"];
                "/prompts/{name}/diff/{from}/{to}": components["schemas"]["PromptDiff"];
                "/prompts/{name}/versions/{version}": components["schemas"]["PromptVersion"];
                "/providers": components["schemas"]["ProviderList"];
                "/providers/{name}": components["schemas"]["Provider"];
                "/receivers": components["schemas"]["ReceiverList"];
                "/receivers/{name}": components["schemas"]["Receiver"];
                "/requests": components["schemas"]["RecordList"];
                "/requests/{request_id}": components["schemas"]["RecordDetails"];
                "/retirements": components["schemas"]["RetirementList"];
                "/routes": components["schemas"]["RouteList"];
                "/routes/{name}": components["schemas"]["Route"];
                "/secrets": components["schemas"]["Encryption"];
                "/snapshot": unknown;
                "/soft-budgets": components["schemas"]["SoftBudgetList"];
                "/spend": components["schemas"]["SpendReport"];
                "/sso": unknown;
                "/sso-callback": unknown;
                "/teams": components["schemas"]["TeamList"];
                "/teams/{name}": components["schemas"]["Team"];
                "/tokens": components["schemas"]["JoinTokenList"];
                "/upgrade": components["schemas"]["Upgrade"];
                "/usage": components["schemas"]["UsageList"];
                "/users": components["schemas"]["UserList"];
                "/users/{name}": components["schemas"]["User"];
                "/vendors": components["schemas"]["VendorList"];
                "/vendors/{name}/models": components["schemas"]["VendorModelList"];
            };
            POST: {
                "/alerts/test": components["schemas"]["TestAlert"];
                "/apply": components["schemas"]["Applied"];
                "/audit/{id}/undo": components["schemas"]["Undone"];
                "/authority/rotate": unknown;
                "/bills/check": components["schemas"]["BillCheck"];
                "/budget-preview": components["schemas"]["BudgetPreview"];
                "/budgets": components["schemas"]["Budget"];
                "/budgets/{id}/resolve": components["schemas"]["Explanation"];
                "/cache/purge": components["schemas"]["Purged"];
                "/cluster/init": components["schemas"]["Founded"];
                "/cluster/join": components["schemas"]["Joined"];
                "/cluster/transfer-leader": components["schemas"]["PlanResult"];
                "/erasures": components["schemas"]["ErasurePlan"];
                "/feedback": components["schemas"]["Feedback"];
                "/guardrails": components["schemas"]["Guardrail"];
                "/increase-requests": components["schemas"]["IncreaseRequest"];
                "/increase-requests/{id}/approve": components["schemas"]["IncreaseRequest"];
                "/increase-requests/{id}/decline": components["schemas"]["IncreaseRequest"];
                "/increase-requests/{id}/withdraw": components["schemas"]["IncreaseRequest"];
                "/invitations": components["schemas"]["Invitation"];
                "/invitations/accept": components["schemas"]["AcceptedInvitation"];
                "/jobs/{id}/cancel": unknown;
                "/jobs/{id}/resolve": unknown;
                "/keys": components["schemas"]["Key"];
                "/keys/{id}/dependents/adopt": components["schemas"]["KeySummaryList"];
                "/keys/{id}/disable": components["schemas"]["Key"];
                "/keys/{id}/enable": components["schemas"]["Key"];
                "/keys/{id}/revoke": components["schemas"]["Key"];
                "/keys/{id}/rotate": components["schemas"]["Key"];
                "/learned-routes/{name}/rollback": components["schemas"]["LearningReport"];
                "/learned-routes/{name}/train": components["schemas"]["LearningReport"];
                "/login": unknown;
                "/login/device": components["schemas"]["DeviceLogin"];
                "/login/device/token": components["schemas"]["DeviceState"];
                "/login/link": components["schemas"]["LoginToken"];
                "/mcp-servers": components["schemas"]["McpServer"];
                "/mcp-servers/{name}/approve": unknown;
                "/mcp-servers/{name}/logout": unknown;
                "/model-preview": unknown;
                "/models": components["schemas"]["Model"];
                "/nodes/{node}/{action}": components["schemas"]["PlanResult"];
                "/offboard": components["schemas"]["Offboarding"];
                "/organisations": components["schemas"]["Organisation"];
                "/own/accounts/connect": components["schemas"]["AccountLink"];
                "/own/accounts/disconnect": unknown;
                "/people/import": components["schemas"]["PeopleImport"];
                "/playground": components["schemas"]["PlaygroundResult"];
                "/prices/approve": components["schemas"]["PriceUpdate"];
                "/prices/rollback": components["schemas"]["PriceUpdate"];
                "/prices/update": components["schemas"]["PriceUpdate"];
                "/prompts": components["schemas"]["Prompt"];
                "/prompts/{name}/labels/{label}/rollback": components["schemas"]["Prompt"];
                "/provider-test": components["schemas"]["ProviderTest"];
                "/providers": components["schemas"]["Provider"];
                "/receivers": components["schemas"]["Receiver"];
                "/receivers/{name}/test": components["schemas"]["Deliveries"];
                "/replace-model": components["schemas"]["Replacement"];
                "/routes": components["schemas"]["Route"];
                "/runs/{id}/revoke": components["schemas"]["RevokedRun"];
                "/secrets/encrypt": components["schemas"]["Encryption"];
                "/sessions/{id}/expire": unknown;
                "/teams": components["schemas"]["Team"];
                "/tokens": components["schemas"]["JoinToken"];
                "/upgrade/finalize": components["schemas"]["Upgrade"];
                "/users": components["schemas"]["User"];
            };
            PUT: {
                "/accounts/{name}": components["schemas"]["Account"];
                "/autopilot": components["schemas"]["PlanResult"];
                "/budgets/{id}": components["schemas"]["Budget"];
                "/budgets/{id}/increase": components["schemas"]["Budget"];
                "/cluster/settings": components["schemas"]["Options"];
                "/guardrails/{name}": components["schemas"]["Guardrail"];
                "/keys/{id}": components["schemas"]["Key"];
                "/log": components["schemas"]["LogFilter"];
                "/mcp-servers/{name}": components["schemas"]["McpServer"];
                "/models/{name}": components["schemas"]["Model"];
                "/organisations/{name}": components["schemas"]["Organisation"];
                "/prompts/{name}": components["schemas"]["Prompt"];
                "/prompts/{name}/labels/{label}": components["schemas"]["Prompt"];
                "/providers/{name}": components["schemas"]["Provider"];
                "/receivers/{name}": components["schemas"]["Receiver"];
                "/routes/{name}": components["schemas"]["Route"];
                "/soft-budgets": components["schemas"]["SoftBudget"];
                "/teams/{name}": components["schemas"]["Team"];
                "/users/{name}": components["schemas"]["User"];
            };
        };
        Retirement: {
            command: string;
            is_unknown: boolean;
            message: string;
            model: string;
            retires: string | null;
            routes: string[];
            successor: string | null;
        };
        RetirementList: {
            items: components["schemas"]["Retirement"][];
            next_cursor?: string | null;
        };
        RetryRules: {
            again: number[];
            elsewhere: number[];
            never: number[];
        };
        RevokedRun: {
            id: number;
            key: number;
            withdrawn: components["schemas"]["Withdrawn"];
        };
        Role: "client" | "admin" | "operator" | "viewer" | "org_admin" | "team_admin" | "member" | "scim";
        RollbackRequest: {
            version?: number | null;
        };
        Root: {
            id: string;
            signs: boolean;
            since: string;
            until: string;
        };
        RotateRequest: {
            overlap_ms: components["schemas"]["Span"];
        };
        Route: {
            auto_cache_marks?: boolean;
            cache?: components["schemas"]["CachePolicy"] | null;
            created_at: string;
            fall_back_on_any_error?: boolean;
            fallbacks: components["schemas"]["Fallbacks"];
            guardrails?: components["schemas"]["Name"][];
            hedge_ms: components["schemas"]["Span"] | null;
            learning?: components["schemas"]["LearningPolicy"] | null;
            name: components["schemas"]["RouteName"];
            parameters?: components["schemas"]["Parameters"] | null;
            prefix: boolean;
            quality_min?: components["schemas"]["Fraction"] | null;
            record_bodies?: boolean;
            retries?: number | null;
            revision: number;
            shadow: components["schemas"]["Shadow"] | null;
            strategy: components["schemas"]["Strategy"];
            targets: components["schemas"]["Target"][];
            updated_at: string;
        };
        RouteList: {
            items: components["schemas"]["Route"][];
            next_cursor?: string | null;
        };
        RouteName: string;
        RouterSummary: {
            created_at: string;
            examples: number;
            expected?: components["schemas"]["CurvePoint"] | null;
            ratings: number;
            usable: boolean;
            version: number;
        };
        RouteSpec: {
            auto_cache_marks?: boolean;
            cache?: components["schemas"]["CachePolicy"] | null;
            fall_back_on_any_error?: boolean;
            fallbacks: components["schemas"]["Fallbacks"];
            guardrails?: components["schemas"]["Name"][];
            hedge_ms: components["schemas"]["Span"] | null;
            learning?: components["schemas"]["LearningPolicy"] | null;
            name: components["schemas"]["RouteName"];
            parameters?: components["schemas"]["Parameters"] | null;
            prefix: boolean;
            quality_min?: components["schemas"]["Fraction"] | null;
            record_bodies?: boolean;
            retries?: number | null;
            shadow: components["schemas"]["Shadow"] | null;
            strategy: components["schemas"]["Strategy"];
            targets: components["schemas"]["Target"][];
        };
        Run: {
            created_at: string;
            depth: number;
            expires_at: string | null;
            id: number;
            label: string | null;
            limits: components["schemas"]["Balance"][];
            own_cost_usd: string;
            parent: number;
            spend: components["schemas"]["Spend"];
            state: string;
        };
        RunAncestor: {
            id: number;
            label: string | null;
        };
        RunList: {
            items: components["schemas"]["Run"][];
            may_delegate: boolean;
            missing_nodes: components["schemas"]["MissingNode"][];
            next_cursor: string | null;
            partial: boolean;
        };
        SamplingParameter: "temperature" | "top_p" | "top_k" | "frequency_penalty" | "presence_penalty" | "logit_bias";
        SchemaObjects: "any" | "closed" | "closed_and_required";
        SemanticPolicy: {
            embedding_route: components["schemas"]["RouteName"];
            judge_route?: components["schemas"]["RouteName"] | null;
            max_error_rate?: components["schemas"]["Fraction"] | null;
            shadow: boolean;
            similarity_min: components["schemas"]["Fraction"];
            threshold?: components["schemas"]["Fraction"] | null;
        };
        ServiceTierPrice: string | {
            cached_times?: string;
            times?: string;
        };
        ServiceTierPrices: {
            batch?: components["schemas"]["ServiceTierPrice"] | null;
            fast?: components["schemas"]["ServiceTierPrice"] | null;
            flex?: components["schemas"]["ServiceTierPrice"] | null;
            priority?: components["schemas"]["ServiceTierPrice"] | null;
            ultrafast?: components["schemas"]["ServiceTierPrice"] | null;
        };
        Shadow: {
            model: components["schemas"]["Name"];
            percent: number;
        };
        Smtp: {
            from: components["schemas"]["Text"];
            host: components["schemas"]["Text"];
            password?: string | null;
            port?: number | null;
            security: components["schemas"]["SmtpSecurity"];
            username?: components["schemas"]["Text"] | null;
        };
        SmtpOauth: "google" | {
            entra: components["schemas"]["EntraAuth"];
        };
        SmtpSecurity: "starttls" | "tls" | "none";
        SoftBudget: {
            id: number;
            limit: components["schemas"]["AmountInput"];
            subject: string;
            subject_label: string;
            time_zone: string;
            unit: string;
            used: components["schemas"]["AmountInput"];
            warning?: string;
            window: string;
            window_end: string;
            window_start: string;
        };
        SoftBudgetInput: {
            limit: components["schemas"]["AmountInput"];
            subject: string;
            time_zone: string | null;
            unit: components["schemas"]["UnitName"];
            window?: components["schemas"]["WindowName"];
        };
        SoftBudgetList: {
            items: components["schemas"]["SoftBudget"][];
            next_cursor?: string | null;
            partial: boolean;
        };
        Span: number;
        Spend: {
            assumed_cost_usd?: string;
            assumed_tokens?: number;
            audio_input_tokens?: number;
            audio_output_tokens?: number;
            cache_cost_usd: string;
            cache_hits: number;
            cache_write_tokens?: number;
            cached_input_tokens?: number;
            charge_usd: string;
            cost_usd?: string;
            errors: number;
            image_input_tokens?: number;
            image_output_tokens?: number;
            input_tokens?: number;
            key_label?: string | null;
            net_saved_usd: string;
            output_tokens?: number;
            previous?: components["schemas"]["PreviousSpend"];
            reasoning_tokens?: number;
            requests: number;
            saved_usd: string;
            start?: string | null;
            total_tokens?: number;
        };
        SpendReport: {
            from: string;
            group_by: string[];
            items: components["schemas"]["Spend"][];
            missing_nodes: components["schemas"]["MissingNode"][];
            missing_records?: number | null;
            next_cursor: string | null;
            notice?: string | null;
            partial: boolean;
            previous?: components["schemas"]["PreviousPeriod"];
            source: string;
            starts?: string[] | null;
            time_zone?: string;
            to: string;
            total: components["schemas"]["Spend"];
        };
        Standing: {
            by?: string | null;
            cut_off?: number | null;
            deadline?: string | null;
            progress?: string | null;
            reason?: string | null;
            requests?: number | null;
            sentence?: string | null;
            since?: string | null;
            state: string;
        };
        Strategy: "ordered" | "weighted" | "least_latency" | "least_busy" | "cheapest" | "consistent" | "learned";
        Tags: components["schemas"]["Name"][];
        Target: {
            difficulty_max: number | null;
            fields: {
                [key: string]: string[];
            };
            headers: {
                [key: string]: string[];
            };
            model: components["schemas"]["Name"];
            priority?: number | null;
            tags: components["schemas"]["Tags"];
            weight: number;
        };
        TargetUsage: {
            cache_hit_rate?: number | null;
            model: string;
            output_ratio: number;
        };
        Team: {
            allowed_models?: components["schemas"]["RouteName"][] | null;
            balances?: components["schemas"]["BudgetSpend"][];
            bounds?: {
                mode?: ("strict" | "estimate") | null;
            };
            created_at: string;
            delegate?: boolean | null;
            description: components["schemas"]["Text"] | null;
            disabled?: boolean;
            disabled_by?: components["schemas"]["Role"] | null;
            display_name?: components["schemas"]["Text"] | null;
            guardrails?: components["schemas"]["Name"][];
            markup?: components["schemas"]["Multiplier"] | null;
            mcp?: string[] | null;
            name: components["schemas"]["Name"];
            organisation: components["schemas"]["Name"] | null;
            revision: number;
            updated_at: string;
            without_quorum?: ("closed" | "grant_only" | "open") | null;
        };
        TeamList: {
            items: components["schemas"]["Team"][];
            next_cursor?: string | null;
        };
        TeamSpec: {
            allowed_models?: components["schemas"]["RouteName"][] | null;
            bounds?: {
                mode?: ("strict" | "estimate") | null;
            };
            delegate?: boolean | null;
            description: components["schemas"]["Text"] | null;
            disabled?: boolean;
            disabled_by?: components["schemas"]["Role"] | null;
            display_name?: components["schemas"]["Text"] | null;
            guardrails?: components["schemas"]["Name"][];
            markup?: components["schemas"]["Multiplier"] | null;
            mcp?: string[] | null;
            name: components["schemas"]["Name"];
            organisation: components["schemas"]["Name"] | null;
            without_quorum?: ("closed" | "grant_only" | "open") | null;
        };
        Template: string;
        TestAlert: {
            at: string;
            deliveries: components["schemas"]["TestDelivery"][];
            details: {
                [key: string]: unknown;
            };
            id: string;
            kind: string;
            message: string;
            number: number;
            resolved_at: string | null;
            state: string;
            subject: string;
            subject_label: string;
        };
        TestDelivery: {
            delivered: boolean;
            detail: string;
            kind: components["schemas"]["ReceiverKind"];
            receiver: components["schemas"]["Name"];
        };
        Text: string;
        ThinkingControl: "adaptive" | "budget" | "level";
        Thinks: "on_request" | "by_default" | "always";
        Timeouts: {
            connect_ms: components["schemas"]["Span"];
            first_byte_ms: components["schemas"]["Span"];
            idle_ms: components["schemas"]["Span"];
            total_ms: components["schemas"]["Span"];
        };
        Tokenizer: "o200k_base" | "cl100k_base";
        Tokens: number;
        Tolerance: {
            after: number;
            before: number;
            during: number;
        };
        ToolFees: {
            code_execution?: components["schemas"]["UnitPrice"] | null;
            file_search?: components["schemas"]["UnitPrice"] | null;
            grounded_request?: components["schemas"]["UnitPrice"] | null;
            image_generation?: components["schemas"]["UnitPrice"] | null;
            maps_search?: components["schemas"]["UnitPrice"] | null;
            web_search?: components["schemas"]["UnitPrice"] | null;
        };
        TrainingRequest: {
            examples?: string | null;
        };
        TransferRequest: {
            from?: string | null;
            to?: string | null;
        };
        Undone: {
            changes: components["schemas"]["AppliedChange"][];
            warnings: string[];
            withdrawn?: components["schemas"]["Withdrawn"] | null;
        };
        UndoRequest: {
            dry_run: boolean;
        };
        UnitName: "tokens" | "usd" | "requests" | "permits";
        UnitPrice: string;
        UnknownFields: "pass" | "refuse";
        UnlistedModels: {
            context_tokens: number;
            input: string;
            output: string;
        };
        Upgrade: {
            affected_keys: components["schemas"]["AffectedKeys"][];
            level: number;
            nodes: components["schemas"]["NodeLevels"][];
            state: string;
        };
        Usage: {
            bucket: string | null;
            budget: number;
            limit: components["schemas"]["AmountInput"];
            overspend: components["schemas"]["AmountInput"];
            subject: string;
            subject_label: string;
            time_zone: string | null;
            unit: string;
            used: components["schemas"]["AmountInput"];
            window: string | null;
            window_start: string | null;
        };
        UsageList: {
            items: components["schemas"]["Usage"][];
            next_cursor?: string | null;
        };
        User: {
            allowed_models?: components["schemas"]["RouteName"][] | null;
            balances?: components["schemas"]["BudgetSpend"][];
            created_at: string;
            description: components["schemas"]["Text"] | null;
            disabled?: boolean;
            disabled_by?: components["schemas"]["Role"] | null;
            display_name?: components["schemas"]["Text"] | null;
            name: components["schemas"]["Name"];
            organisation: components["schemas"]["Name"] | null;
            revision: number;
            team: components["schemas"]["Name"] | null;
            updated_at: string;
        };
        UserList: {
            items: components["schemas"]["User"][];
            next_cursor?: string | null;
        };
        UserSpec: {
            allowed_models?: components["schemas"]["RouteName"][] | null;
            description: components["schemas"]["Text"] | null;
            disabled?: boolean;
            disabled_by?: components["schemas"]["Role"] | null;
            display_name?: components["schemas"]["Text"] | null;
            name: components["schemas"]["Name"];
            organisation: components["schemas"]["Name"] | null;
            team: components["schemas"]["Name"] | null;
        };
        Validity: {
            since: number;
            until: number;
        };
        Vendor: {
            base_url: string;
            dialect: components["schemas"]["Dialect"];
            name: string;
            needs_base_url: boolean;
            page: string;
            remark: string | null;
            self_hosted: boolean;
        };
        VendorList: {
            items: components["schemas"]["Vendor"][];
            next_cursor?: string | null;
        };
        VendorModel: {
            chat: boolean;
            context_tokens: number | null;
            deprecated: boolean;
            id: string;
            input: string;
            output: string;
        };
        VendorModelList: {
            items: components["schemas"]["VendorModel"][];
            next_cursor?: string | null;
        };
        WeekdayName: "monday" | "tuesday" | "wednesday" | "thursday" | "friday" | "saturday" | "sunday";
        WhenClientLeaves: "cancel" | {
            read_on_ms: components["schemas"]["Span"];
        };
        WindowName: "lifetime" | "minute" | "hour" | "day" | "week" | "month" | "quarter" | "year";
        Withdrawn: {
            by: string;
            silent_nodes: number[];
            waited_ms: number;
        };
        WithoutQuorum: "closed" | "grant_only" | "open";
    };
    responses: never;
    parameters: never;
    requestBodies: never;
    headers: never;
    pathItems: never;
}
export type $defs = Record<string, never>;
export type operations = Record<string, never>;
