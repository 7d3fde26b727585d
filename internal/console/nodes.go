package console

func (s *Server) routeNodes() {}
